#include "api/schema/apply/shape.h"

namespace api::apply {

Shape shape_of(const boost::json::value* value, const Type& type) {
    switch (type.kind) {
        case Type::Kind::kMap:
            return Shape::kMap;
        case Type::Kind::kList:
            return Shape::kList;
        case Type::Kind::kUntyped:
            break;
        default:
            return Shape::kScalar;
    }
    if (value == nullptr || value->is_null()) return Shape::kNothing;
    return value->is_object() ? Shape::kMap : value->is_array() ? Shape::kList : Shape::kScalar;
}

bool is_whole(Shape shape, const Type& type) {
    if (shape == Shape::kScalar || shape == Shape::kNothing || type.atomic) return true;
    return type.kind == Type::Kind::kUntyped && shape == Shape::kList;
}

bool is_empty(const boost::json::value* value) {
    if (value == nullptr || value->is_null()) return true;
    if (const auto* object = value->if_object()) return object->empty();
    const auto* array = value->if_array();
    return array != nullptr && array->empty();
}

const boost::json::value* member_of(const boost::json::value* value, std::string_view name) {
    const auto* object = value == nullptr ? nullptr : value->if_object();
    return object == nullptr ? nullptr : object->if_contains(name);
}

const Type& member_type(const Type& map, std::string_view name) {
    const Type* type = map.member(name);
    return type == nullptr ? untyped() : *type;
}

const Type& element_type(const Type& list) {
    return list.element == nullptr ? untyped() : *list.element;
}

base::Result<Items> Items::of(const boost::json::value* list, const Type& type) {
    Items out;
    const auto* array = list == nullptr ? nullptr : list->if_array();
    if (array == nullptr) return out;
    for (const auto& value : *array) {
        TRY(PathElement element, element_of(value, type));
        const auto [known, added] = out.by_text_.emplace(element.text, out.all_.size());
        if (added) out.all_.push_back({std::move(element), {}});
        out.all_[known->second].values.push_back(&value);
        out.places_.push_back({&value, known->second});
    }
    return out;
}

const Item* Items::find(const PathElement& element) const {
    const auto at = by_text_.find(element.text);
    return at == by_text_.end() ? nullptr : &all_[at->second];
}

}  // namespace api::apply
