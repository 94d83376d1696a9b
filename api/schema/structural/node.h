#pragma once
// Node: one schema of the tree that a Schema is, in the form that its users read quickly. For the
// parts of api/schema/structural/; made by compile() only, then constant.

#include <boost/json/value.hpp>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "api/schema/cel/regex.h"
#include "api/schema/cel/type.h"
#include "api/schema/structural/schema.h"

namespace api::structural {

struct Rule;

struct Node {
    enum class Type : char { kAny, kObject, kArray, kString, kInteger, kNumber, kBoolean };
    enum class ListType : char { kAtomic, kSet, kMap };
    using Ptr = std::unique_ptr<const Node>;

    Node();
    ~Node();

    // Structure.
    Type type = Type::kAny;
    bool nullable = false;
    bool int_or_string = false;  // then `type` is kAny
    bool preserve_unknown = false;
    bool embedded = false;  // a whole object with apiVersion, kind and metadata
    bool atomic_map = false;
    ListType list_type = ListType::kAtomic;
    std::vector<std::string> list_keys;
    std::optional<boost::json::value> default_value;
    std::map<std::string, Ptr, std::less<>> properties;
    Ptr items;
    // additionalProperties: absent, false, true (allowed, `additional` null) or a schema.
    bool has_additional = false;
    bool additional_allowed = false;
    Ptr additional;

    // Values.
    std::string format;  // "" also for formats that are not checked
    std::optional<double> maximum, minimum, multiple_of;
    bool exclusive_maximum = false, exclusive_minimum = false;
    std::optional<std::int64_t> max_length, min_length, max_items, min_items, max_properties,
        min_properties;
    std::string pattern;
    std::optional<Regex> regex;  // of `pattern`; nullopt also when it is none
    bool unique_items = false;
    std::vector<boost::json::value> enumeration;
    std::vector<std::string> required;
    std::vector<Ptr> all_of, any_of, one_of;
    Ptr not_of;
    std::vector<Rule> rules;  // x-kubernetes-validations
    bool any_rules = false;   // here or below
    cel::TypePtr rule_type;   // what rules see; null: nothing

    // The schema of a field: its own, or that of additional ones. Null when there is none.
    const Node* field(std::string_view name) const;
};

// Of any schema; what is not structural in it is left out. `root`: it is that of a whole object.
Node::Ptr compile(const Props& props, bool root = false);

// "object", "integer,string", …: the types that a value may have; "" for any.
std::string_view type_names(const Node& node);

// What the schema has that no Node can have, as upstream says it; "" for nothing.
std::string unsupported_part(const Props& props);

// Appends what keeps the schema from being structural, sorted by text: paths begin with `path`.
void check_structure(const Props& props, const std::string& path, FieldErrors* errors);

// JSON text of a schema (default, enum, example) as a value; null for what is none.
boost::json::value parse_raw(std::string_view text);

// A value as errors show it: strings in quotes, the rest as JSON with sorted keys.
std::string shown(const boost::json::value& value);
// As Go prints a float64: 0.5, 3, 1e+21.
std::string go_float(double value);

// uint64 beyond int64 is a floating-point number to Go.
bool is_integer(const boost::json::value& v);
bool is_number(const boost::json::value& v);
double as_double(const boost::json::value& v);

// Removes nulls where the schema allows none and has no default for them.
void drop_nulls(boost::json::object* object, const Node* node, Nulls nulls);

// Drops what ObjectMeta does not know from the metadata of embedded resources, where it is any.
void read_embedded(boost::json::value* value, const Node& node);

// Whether pruning by this schema leaves the value as it is.
bool is_pruned(const boost::json::value& value, const Node& node);

// Removes the fields for which `unwanted(name, &value)` holds. The others keep their order; linear
// in the size of the object.
template <class Unwanted>
void erase_if(boost::json::object* object, Unwanted unwanted) {
    std::vector<bool> gone;
    bool any = false;
    for (auto& field : *object) {
        gone.push_back(
            unwanted(std::string_view(field.key().data(), field.key().size()), &field.value()));
        any = any || gone.back();
    }
    if (!any) return;
    boost::json::object kept(object->storage());
    for (std::size_t i = 0; auto& field : *object)
        if (!gone[i++]) kept.emplace(field.key(), std::move(field.value()));
    *object = std::move(kept);
}

}  // namespace api::structural
