// Defaults of custom objects, and nulls that stand for them: apiextensions-apiserver's
// pkg/apiserver/schema/defaulting.

#include <boost/json.hpp>

#include "api/budget.h"
#include "api/schema/structural/node.h"

namespace api::structural {

namespace json = boost::json;

namespace {

bool is_unwanted_null(const json::value& v, const Node* node) {
    return v.is_null() && node != nullptr && !node->nullable;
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

// A default is copied into each element that lacks it, and its own elements get defaults in turn.
class Filler {
  public:
    void fill(json::object* object, const Node& node, std::size_t depth) {
        for (const auto& [name, property] : node.properties) {
            const json::string_view key(name.data(), name.size());
            if (property->default_value && !object->contains(key) && take(*property, key, depth))
                object->emplace(key, *property->default_value);
        }
        for (auto& field : *object)
            fill(&field.value(), node.field({field.key().data(), field.key().size()}), depth);
    }

  private:
    void fill(json::value* v, const Node* node, std::size_t depth) {
        if (node == nullptr || budget_.exceeded()) return;
        if (is_unwanted_null(*v, node) && node->default_value && take(*node, "", depth))
            *v = *node->default_value;
        if (auto* object = v->if_object()) return fill(object, *node, depth + 1);
        if (auto* array = v->if_array())
            for (auto& item : *array)
                fill(&item, node->items.get(), depth + 1);
    }

    // The default that exceeds the budget is still set, so that the result exceeds it as well.
    bool take(const Node& node, std::string_view key, std::size_t depth) {
        if (budget_.exceeded()) return false;
        budget_.draw_bytes(key.size());
        budget_.draw_value(*node.default_value, depth);
        return true;
    }

    Budget budget_;
};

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
    Filler().fill(object, *root_, 1);
}

}  // namespace api::structural
