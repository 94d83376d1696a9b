#pragma once
// Place: a field of an object that is being checked. It knows the field's path, writes it out only
// when a fault is noted, and has the rules that most fields obey, in upstream's words. Pure. What a
// place is named by (fields, keys) outlives it.

#include <array>
#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>
#include <vector>

#include "api/status.h"

namespace kinds {

using FieldErrors = std::vector<api::FieldError>;

class Place {
  public:
    using Words = std::initializer_list<const char*>;
    // What is wrong with a text, "" for nothing: the rules of api/names.h. Each of several faults,
    // which have "; " between them, is noted by itself.
    using Rule = std::string (*)(std::string_view text);

    // "": the object itself.
    Place(std::string_view path, FieldErrors* errors);

    // Deeper: a field, an element of a list, an entry of a map.
    Place operator/(std::string_view field) const { return with({field, -1, false}); }
    Place operator[](int element) const { return with({{}, element, false}); }
    Place key(std::string_view name) const { return with({name, -1, true}); }
    std::string path() const;

    // Faults.
    void required(std::string detail = {}) const;
    void invalid(std::string_view value, std::string detail) const;
    void invalid_number(std::int64_t value, std::string detail) const;
    // `json`: shown as it is.
    void invalid_json(std::string json, std::string detail) const;
    void not_supported(std::string_view value, Words allowed) const;
    void forbidden(std::string detail) const;
    // "field is immutable" of fields where upstream shows no value.
    void changed() const { invalid_json("null", "field is immutable"); }
    void duplicate(std::string_view value) const;
    void duplicate_json(std::string json) const;
    void not_found(std::string_view value, std::string detail = {}) const;
    void too_long(std::size_t most_bytes) const;
    void too_many(std::size_t have, std::size_t most) const;
    void internal(std::string detail) const;
    // Where upstream has other words than its usual ones.
    void note(api::FieldError::Type type, std::string json, std::string detail) const;
    // Where they are noted, those of other places too.
    FieldErrors* errors() const { return errors_; }

    // Rules; true when they hold. `needs`: the text is there, too. `prefix` stands before each
    // fault.
    bool obeys(std::string_view text, Rule bad, std::string_view prefix = {}) const;
    bool needs(std::string_view text, Rule bad = nullptr) const;
    bool is_one_of(std::string_view text, Words allowed) const;
    bool needs_one_of(std::string_view text, Words allowed) const;
    bool is_within(std::int64_t value, std::int64_t least, std::int64_t most) const;
    bool is_port(std::int64_t value) const { return is_within(value, 1, 65535); }
    bool is_not_negative(std::int64_t value) const;
    bool is_positive(std::int64_t value) const;
    template <class List>
    bool has_at_most(const List& list, int most) const {
        if (list.size() <= most) return true;
        too_many(static_cast<std::size_t>(list.size()), static_cast<std::size_t>(most));
        return false;
    }

  private:
    struct Step {
        std::string_view name;
        int element = -1;
        bool is_key = false;
    };
    static constexpr std::size_t kDeepest = 24;

    Place with(Step step) const;
    void add(api::FieldError error) const { errors_->push_back(std::move(error)); }

    std::array<Step, kDeepest> steps_;
    std::size_t depth_ = 0;
    FieldErrors* errors_;
};

}  // namespace kinds
