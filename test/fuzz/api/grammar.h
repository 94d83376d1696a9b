#pragma once
// Grammar: turns a fuzzer's input into texts of the API's languages. Each byte is one decision, so
// that a mutation changes the structure. Zeros, and an exhausted input, choose what is simplest.
//
// The first bytes are the scale. With a scale of zero, every text is small and cheap, which suits
// the search for coverage. Any other scale gives the same structure, with some of its parts
// repeated or nested up to the size limit of a body.

#include <boost/json/value.hpp>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>

#include "api/codec/types.h"
#include "test/fuzz/target.h"

namespace fuzz {

class Grammar {
  public:
    static constexpr std::size_t kScaleBytes = sizeof(std::uint64_t);

    explicit Grammar(std::string_view input) : in_(input) {
        if (const std::uint64_t scale = in_.number()) scale_.emplace(scale);
    }

    bool is_scaled() const { return scale_.has_value(); }
    bool exhausted() const { return in_.empty(); }
    std::size_t below(std::size_t bound) {
        const std::size_t high = bound > 256 ? in_.byte() : 0;
        return ((high * 256) + in_.byte()) % bound;
    }
    bool one_in(std::size_t times) { return below(times) == times - 1; }
    std::string pick(std::initializer_list<std::string_view> words) {
        return std::string(*(words.begin() + below(words.size())));
    }
    template <class List>
    const auto& pick_from(const List& list) {
        return list[below(list.size())];
    }

    // Begins a new text. With `yaml`, values may have anchors, aliases, tags and merge keys.
    void begin(bool yaml = false) {
        yaml_ = yaml;
        // More would mostly make texts that are slow to generate, and too long to be read.
        large_counts_left_ = 2;
    }

    // Not quoted. It may be a document in one of the other languages.
    std::string text();
    // JSON or YAML of no particular type.
    std::string value();
    // `object` with some fields replaced or added. `type` is null for a custom resource.
    std::string edited(boost::json::value object, const api::codec::TypeInfo* type);
    std::string json_patch(const boost::json::value& object);
    // Fields to append to a message of this type.
    std::string protobuf(const api::codec::TypeInfo& type);
    std::string selector();
    // `self` is the variable to read.
    std::string cel(const std::string& self);
    // A structural schema.
    std::string schema();

    // The texts that build the most from the fewest bytes: YAML, a JSON patch, and `object` with a
    // list of empty elements.
    std::string aliases();
    std::string patch_chain();
    std::string flooded(const boost::json::value& object, const api::codec::TypeInfo& type);

  private:
    class Level;

    // How often to repeat or to nest.
    std::size_t count();
    std::string word();
    std::string list_of(const std::string& element);
    std::string map_of(const std::string& member);
    std::string field(const api::codec::FieldInfo& field);
    std::string message(const api::codec::TypeInfo& type);
    const api::codec::FieldInfo* field_of(const api::codec::TypeInfo& type);
    std::string flood(const api::codec::TypeInfo& type);
    std::string numbered(const boost::json::value& element);
    std::string inflated(boost::json::value object);
    std::string pointer(const boost::json::value& object);

    Reader in_;
    std::optional<base::Random> scale_;
    bool yaml_ = false;
    int depth_ = 0;
    int large_counts_left_ = 0;
};

}  // namespace fuzz
