// Defaults of custom objects, and nulls that stand for them: apiextensions-apiserver's
// pkg/apiserver/schema/defaulting.

#include <boost/json.hpp>

#include "schema/structural/node.h"

namespace api::structural {

namespace json = boost::json;

namespace {

bool is_unwanted_null(const json::value& v, const Node* node) {
    return v.is_null() && node != nullptr && !node->nullable;
}

// What a null becomes that is not wanted; it stays where there is no default.
void replace_null(json::value* v, const Node* node) {
    if (is_unwanted_null(*v, node) && node->default_value) *v = *node->default_value;
}

bool is_dropped_null(const json::value& v, const Node* node, Nulls nulls) {
    if (!is_unwanted_null(v, node) || node->default_value) return false;
    return nulls == Nulls::kDrop || (node->type == Node::Type::kAny && !node->int_or_string);
}

void drop_nulls(json::value* v, const Node* node, Nulls nulls) {
    if (node == nullptr) return;
    if (auto* object = v->if_object()) return drop_nulls(object, node, nulls);
    if (auto* array = v->if_array())
        for (auto& item : *array)
            drop_nulls(&item, node->items.get(), nulls);
}

void fill(json::value* v, const Node* node);

void fill(json::object* object, const Node& node) {
    for (const auto& [name, property] : node.properties) {
        if (!property->default_value) continue;
        const json::string_view key(name.data(), name.size());
        if (!object->contains(key)) object->emplace(key, *property->default_value);
    }
    for (auto& field : *object)
        fill(&field.value(), node.field({field.key().data(), field.key().size()}));
}

void fill(json::value* v, const Node* node) {
    if (node == nullptr) return;
    replace_null(v, node);
    if (auto* object = v->if_object()) return fill(object, *node);
    if (auto* array = v->if_array())
        for (auto& item : *array)
            fill(&item, node->items.get());
}

}  // namespace

void drop_nulls(json::object* object, const Node* node, Nulls nulls) {
    erase_if(object, [&](std::string_view name, json::value* v) {
        const Node* field = node == nullptr ? nullptr : node->field(name);
        if (is_dropped_null(*v, field, nulls)) return true;
        drop_nulls(v, field, nulls);
        return false;
    });
}

void Schema::set_defaults(json::object* object) const {
    fill(object, *root_);
}

}  // namespace api::structural
