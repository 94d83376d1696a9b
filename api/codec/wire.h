#pragma once
// Reads fields of a serialized protobuf message in place, without decoding or allocating. Pure; any
// thread. The lookups give the answer that a decoded message would, if the bytes are well-formed;
// on other bytes they are safe and stop at the first error.

#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace google::protobuf {
class Descriptor;
}

namespace api::wire {

struct Field {
    int number = 0;
    bool is_delimited = false;  // a string, bytes, a message or a packed list
    std::string_view bytes;     // the content, if it is delimited
    std::string_view varint;    // its encoding, if it is one
};

// take_field() for all but short strings and messages.
bool take_any_field(std::string_view* in, Field* out);
// Takes one field off the front of `in`. False at the end, on malformed input and on a group.
inline bool take_field(std::string_view* in, Field* out) {
    if (in->size() < 2) return false;
    const auto tag = static_cast<unsigned char>((*in)[0]);
    const auto size = static_cast<unsigned char>((*in)[1]);
    if ((tag & 0x87) != 2 || tag == 2 || size >= 0x80 || size > in->size() - 2)
        return take_any_field(in, out);
    *out = {.number = tag >> 3, .is_delimited = true, .bytes = in->substr(2, size)};
    in->remove_prefix(2 + size);
    return true;
}

// The content of the singular field at a path of field numbers; nullopt if it is not set.
std::optional<std::string_view> find(std::string_view message, std::span<const int> path);
// The value for `key` in the map<string, string> at such a path; nullopt if there is none.
std::optional<std::string_view> find_in_map(std::string_view message, std::span<const int> path,
                                            std::string_view key);

// True only if protobuf would parse `message` as `type`. It is several times faster than parsing,
// and also false for valid but unusual encodings: groups, packed lists and very deep nesting.
bool is_well_formed(const google::protobuf::Descriptor& type, std::string_view message);

}  // namespace api::wire
