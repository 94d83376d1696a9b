#pragma once
// Whether messages say the same, by the codec's tables: several times as fast as protobuf's
// MessageDifferencer. A field that is unset and one that is set to its default differ. Pure.

#include <google/protobuf/message.h>

#include "api/codec/types.h"

namespace api::codec {

// Both are of one type.
bool is_equal(const Message& a, const Message& b);
// The same of one field of both.
bool is_equal(const Message& a, const Message& b, const FieldInfo& field);
// As is_equal(), but a field that is unset equals one that is set to its default.
bool is_equivalent(const Message& a, const Message& b);

}  // namespace api::codec
