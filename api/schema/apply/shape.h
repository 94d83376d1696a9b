#pragma once
// What the functions that walk over JSON values with their types share. Pure.

#include <boost/json/value.hpp>
#include <string>
#include <unordered_map>
#include <vector>

#include "api/schema/apply/element.h"
#include "api/schema/apply/type.h"

namespace api::apply {

enum class Shape { kNothing, kScalar, kMap, kList };

// Declared types say what their values are, also when null stands there. `value` may be null: there
// is none.
Shape shape_of(const boost::json::value* value, const Type& type);
// Whether values of this shape are one thing.
bool is_whole(Shape shape, const Type& type);
// No value, null, [] or {}.
bool is_empty(const boost::json::value* value);

// Null when `value` is no object, or has no such member.
const boost::json::value* member_of(const boost::json::value* value, std::string_view name);
// The type of a map's member. Never null: what a schema does not know is untyped.
const Type& member_type(const Type& map, std::string_view name);
const Type& element_type(const Type& list);

// Calls f(name, left, right) for each member of either; left or right is null where it has none.
template <class F>
void zip_members(const boost::json::value* left, const boost::json::value* right, F f) {
    if (left != nullptr && left->is_object())
        for (const auto& [name, value] : left->get_object())
            f(std::string_view(name), &value, member_of(right, name));
    if (right == nullptr || !right->is_object()) return;
    for (const auto& [name, value] : right->get_object())
        if (member_of(left, name) == nullptr)
            f(std::string_view(name), static_cast<const boost::json::value*>(nullptr), &value);
}

// A list's elements by what they are known by, in their order.
struct Item {
    PathElement element;
    std::vector<const boost::json::value*> values;  // more than one: duplicates
};
class Items {
  public:
    // InvalidArgument when an element is not known by anything. `list` may be null.
    static base::Result<Items> of(const boost::json::value* list, const Type& type);

    // Each once, in the order of where it is first.
    const std::vector<Item>& all() const { return all_; }
    // The whole list, duplicates and all.
    struct Place {
        const boost::json::value* value;
        std::size_t item;  // in all()
    };
    const std::vector<Place>& places() const { return places_; }
    // Null when there is none.
    const Item* find(const PathElement& element) const;

  private:
    std::vector<Item> all_;
    std::vector<Place> places_;
    // Places in all_ by the elements' texts: in one list they are of one kind.
    std::unordered_map<std::string, std::size_t> by_text_;
};

}  // namespace api::apply
