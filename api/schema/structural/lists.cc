// Lists that are sets, or whose elements have keys: apiextensions-apiserver's
// pkg/apiserver/schema/listtype, and how elements of two such lists belong together.

#include <algorithm>
#include <boost/json.hpp>

#include "api/codec/json_equal.h"
#include "api/field_errors.h"
#include "api/schema/structural/checks.h"
#include "api/schema/structural/path.h"

namespace api::structural {

namespace json = boost::json;

namespace {

// The fields of an element that tell it from others; without those that it lacks.
json::value keys_of(const json::value& element, const Node& list) {
    json::object out;
    if (const auto* object = element.if_object())
        for (const auto& key : list.list_keys)
            if (const auto* v = object->if_contains(key)) out.emplace(key, *v);
    return out;
}

// The second of each value that occurs more than once.
std::vector<std::size_t> duplicates(const std::vector<json::value>& values) {
    std::unordered_map<std::string, int> seen;
    std::vector<std::size_t> out;
    for (std::size_t i = 0; i < values.size(); ++i)
        if (++seen[shown(values[i])] == 2) out.push_back(i);
    return out;
}

void check_list(const json::array& list, const Node& node, const Path& at, FieldErrors* errors) {
    if (node.list_type == Node::ListType::kAtomic) return;
    const bool keyed = node.list_type == Node::ListType::kMap;
    std::vector<json::value> values;
    for (std::size_t i = 0; i < list.size(); ++i) {
        if (keyed && !list[i].is_object() && !list[i].is_null()) {
            add_error(errors,
                      FieldError::invalid_raw(at.index(i).text(), shown(list[i]),
                                              "must be an object for an array of list-type map"));
            return;
        }
        values.push_back(keyed ? keys_of(list[i], node) : list[i]);
    }
    for (const std::size_t i : duplicates(values))
        add_error(errors, {FieldError::Type::kDuplicate, at.index(i).text(), shown(values[i]), ""});
}

void check(const json::value& value, const Node* node, const Path& at, FieldErrors* errors);

void check(const json::object& object, const Node& node, const Path& at, FieldErrors* errors) {
    for (const auto& field : object) {
        const std::string_view name(field.key().data(), field.key().size());
        const bool known = node.properties.contains(name);
        check(field.value(), node.field(name), known ? at.field(name) : at.key(name), errors);
    }
}

void check(const json::value& value, const Node* node, const Path& at, FieldErrors* errors) {
    if (node == nullptr) return;
    if (const auto* object = value.if_object()) return check(*object, *node, at, errors);
    const auto* list = value.if_array();
    if (list == nullptr) return;
    check_list(*list, *node, at, errors);
    for (std::size_t i = 0; i < list->size(); ++i)
        check((*list)[i], node->items.get(), at.index(i), errors);
}

bool same_list(const json::value& old, const json::array& a, const json::array& b,
               const Node* node) {
    if (a.size() != b.size()) return false;
    if (node == nullptr || node->list_type != Node::ListType::kMap) return arrays_equal(a, b);
    const KeyIndex index(&old, *node);
    return std::all_of(a.begin(), a.end(), [&](const json::value& element) {
        const json::value* other = index.find(element);
        return other != nullptr && is_unchanged(element, *other, node->items.get());
    });
}

}  // namespace

void check_lists(const json::object& object, const Node& node, FieldErrors* errors) {
    check(object, node, Path(), errors);
}

KeyIndex::KeyIndex(const json::value* list, const Node& node) : node_(node) {
    const auto* array = list == nullptr ? nullptr : list->if_array();
    if (array == nullptr || node.list_type != Node::ListType::kMap) return;
    for (const auto& element : *array)
        elements_.emplace(shown(keys_of(element, node)), &element);
}

const json::value* KeyIndex::find(const json::value& element) const {
    if (elements_.empty()) return nullptr;
    const auto it = elements_.find(shown(keys_of(element, node_)));
    return it == elements_.end() ? nullptr : it->second;
}

bool is_unchanged(const json::value& value, const json::value& old, const Node* node) {
    const auto* list = value.if_array();
    const auto* old_list = old.if_array();
    if (list != nullptr && old_list != nullptr) return same_list(old, *list, *old_list, node);
    const auto* object = value.if_object();
    const auto* old_object = old.if_object();
    if (object == nullptr || old_object == nullptr) return json_equal(value, old);
    return is_unchanged(*object, *old_object, node);
}

bool is_unchanged(const json::object& object, const json::object& old, const Node* node) {
    return object.size() == old.size() &&
           std::all_of(object.begin(), object.end(), [&](const auto& field) {
               const json::value* other = old.if_contains(field.key());
               const std::string_view name(field.key().data(), field.key().size());
               const Node* child = node == nullptr ? nullptr : node->field(name);
               return other != nullptr && is_unchanged(field.value(), *other, child);
           });
}

}  // namespace api::structural
