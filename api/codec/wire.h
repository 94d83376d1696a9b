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

// Takes one field off the front of `in`. False at the end, on malformed input and on a group.
bool take_field(std::string_view* in, Field* out);
// Appends a length-delimited field.
void append_field(std::string* out, int number, std::string_view bytes);

// The content of the singular field at a path of field numbers; nullopt if it is not set.
std::optional<std::string_view> find(std::string_view message, std::span<const int> path);
// The value for `key` in the map<string, string> at such a path; nullopt if there is none.
std::optional<std::string_view> find_in_map(std::string_view message, std::span<const int> path,
                                            std::string_view key);

// True only if protobuf would parse `message` as `type`. It is several times faster than parsing,
// and also false for valid but unusual encodings: groups, packed lists and very deep nesting.
bool is_well_formed(const google::protobuf::Descriptor& type, std::string_view message);

}  // namespace api::wire
