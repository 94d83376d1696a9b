#pragma once
// Budget: how much may be built from one request's input, in depth, elements and bytes. The size of
// a body says little about that: an alias, a copy, a default or an empty message is a few bytes on
// the wire. So builders draw on a budget before they allocate, and stop when it is exceeded.
//
// It is a value. Where one form of an object replaces another (YAML, a patch, the decoded message),
// each starts from a copy of the request's budget. Pure; one thread at a time.

#include <boost/json/fwd.hpp>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/result.h"

namespace google::protobuf {
class Descriptor;
class Message;
}  // namespace google::protobuf

namespace api {

struct ResourceInfo;

class Budget {
  public:
    struct Size {
        std::size_t elements = 0;  // JSON values, or protobuf fields
        std::size_t bytes = 0;     // of memory, estimated
    };
    static constexpr Size kRequest{.elements = 250'000, .bytes = std::size_t{16} << 20};
    // An object that is stored in fewer bytes uses too little of a budget to extend it.
    static constexpr std::size_t kLargeObjectBytes = 32 << 10;
    // What an element costs besides its text.
    static constexpr std::size_t kElementBytes = 32;

    Budget() = default;
    explicit Budget(Size limit) : limit_(limit) {}
    // What `object` would draw.
    static Size size_of(const google::protobuf::Message& object);

    // The draw functions return false once a limit is exceeded, and from then on. `depth` is the
    // number of arrays and objects around what is built.

    // One element with `bytes` of text. It also pays for its indentation in a response.
    bool draw(std::size_t depth, std::size_t bytes);
    bool draw_bytes(std::size_t bytes);
    // The key of a new member, in an object that has `members`, for its repetition in
    // managedFields. Only a map has very many, and its entries are messages. So a parser without
    // types stops about where the stored object would no longer fit. It skips keys within arrays,
    // which are mostly atomic.
    bool draw_key(std::size_t members, std::string_view key) {
        return draw(0, key.size() + (members < 1000 ? 0 : 3 * kElementBytes));
    }
    // A copy of `value`.
    bool draw_value(const boost::json::value& value, std::size_t depth = 0);
    // The fixed part of a message.
    bool draw_message(const google::protobuf::Descriptor& type);
    // The message that `encoded` decodes to, with the JSON in it. Also false if it is malformed.
    bool draw_encoded(const google::protobuf::Descriptor& type, std::string_view encoded,
                      std::size_t depth = 0);
    // The same for a request's body, with draw_key() for the entries of its maps.
    bool draw_body(const google::protobuf::Descriptor& type, std::string_view encoded);

    void extend(Size more);
    // Extends it if objects of this resource need more than others.
    void allow_for(const ResourceInfo& resource);
    // Extends it for a change of this object, which is decoded again however large it was stored.
    void allow_for(const google::protobuf::Message& stored);
    Size used() const { return used_; }
    bool exceeded() const { return exceeded_ != Limit::kNone; }
    // Once it is exceeded: a text that names the limit, and the same as a 400 (depth) or a 413.
    std::string reason() const;
    base::Error error() const;

  private:
    enum class Limit : std::uint8_t { kNone, kDepth, kElements, kBytes };
    bool require(bool holds, Limit limit);
    // `keys` counts map entries, and is null unless they draw their keys.
    bool draw_fields(const google::protobuf::Descriptor& type, std::string_view encoded,
                     std::size_t depth, std::size_t* keys);

    Size limit_ = kRequest;
    Size used_;
    Limit exceeded_ = Limit::kNone;
};

}  // namespace api
