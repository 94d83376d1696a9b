#pragma once
// Reads single fields of protobuf responses without decoding the rest, and builds status patches.
// Pure functions; any thread.

#include <google/protobuf/message.h>

#include <string>
#include <string_view>

namespace tools::wire {

// Field numbers that all kinds share.
inline constexpr int kMetadataField = 1;
inline constexpr int kItemsField = 2;
inline constexpr int kStatusField = 3;
inline constexpr int kResourceVersionField = 6;  // of ObjectMeta

// Removes everything up to and including the next field `number` from `message`, and returns the
// field's content, or a varint's bytes. A field that is cut short is returned as far as it goes.
// The result has a null data() if there is no such field or the bytes are malformed.
std::string_view take_field(std::string_view* message, int number);

inline std::string_view field(std::string_view message, int number) {
    return take_field(&message, number);
}

// The message inside a Kubernetes protobuf envelope, which may be cut short.
std::string_view unwrap(std::string_view envelope);

// Whether the Ready condition of an encoded Pod or Node is True.
bool is_ready(std::string_view object, int conditions_field);

// The strategic merge patch that changes a PodStatus or NodeStatus from `before` to `after`, in the
// kubelet's form. A `uid` that is not empty becomes a precondition. Empty if nothing differs.
// Conditions are added or changed, never removed.
std::string status_patch(const google::protobuf::Message& before,
                         const google::protobuf::Message& after, std::string_view uid);

}  // namespace tools::wire
