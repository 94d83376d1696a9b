#pragma once
// The parts of Schema::validate(), a file each. Each appends what it finds. Pure.

#include <boost/json/object.hpp>
#include <string>
#include <string_view>
#include <unordered_map>

#include "api/schema/structural/node.h"

namespace api::structural {

// What OpenAPI says of values: types, bounds, patterns, formats, required fields, allOf and its
// kin. With `old`, what is the same there may be wrong. Paths begin behind `prefix` ("status"), if
// there is one.
void check_values(const boost::json::value& value, const boost::json::value* old, const Node& node,
                  std::string_view prefix, FieldErrors* errors);
void check_values(const boost::json::object& object, const boost::json::object* old,
                  const Node& node, FieldErrors* errors);

// Duplicates in lists that are sets, or that have keys.
void check_lists(const boost::json::object& object, const Node& node, FieldErrors* errors);

// apiVersion, kind and metadata of one object.
void check_resource(const boost::json::object& object, FieldErrors* errors);
// Of the resources that are embedded in it.
void check_embedded(const boost::json::object& object, const Node& node, FieldErrors* errors);
// The same in a value at `path`.
void check_embedded(const boost::json::value& value, const Node& node, const std::string& path,
                    FieldErrors* errors);

// The elements of a list with keys, by these. Refers to the list.
class KeyIndex {
  public:
    // Empty when `list` is null or none, or `node` not of a list with keys.
    KeyIndex(const boost::json::value* list, const Node& node);
    // The element with the same keys; null when there is none.
    const boost::json::value* find(const boost::json::value& element) const;

  private:
    const Node& node_;
    std::unordered_map<std::string, const boost::json::value*> elements_;
};

// Whether two values are the same but for the order of lists with keys.
bool is_unchanged(const boost::json::value& value, const boost::json::value& old, const Node* node);
bool is_unchanged(const boost::json::object& object, const boost::json::object& old,
                  const Node* node);

}  // namespace api::structural
