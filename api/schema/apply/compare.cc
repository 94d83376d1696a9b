// Differences and field sets.

#include "api/codec/json_equal.h"
#include "api/schema/apply/merge.h"
#include "api/schema/apply/shape.h"

namespace api::apply {

namespace json = boost::json;

namespace {

// What became of a value itself.
enum class Self {
    kSame,
    kAdded,
    kModified,
    kRemoved,
    kReplaced,  // several became one, or one several: what was there is gone, and something is new
};
// And of what stands below it.
struct Compared {
    Self self = Self::kSame;
    Difference below;
};

// Differences below one value, in any order.
class Collector {
  public:
    void add(const PathElement& element, Compared child) {
        const bool replaced = child.self == Self::kReplaced;
        add(&added_, element, replaced || child.self == Self::kAdded, std::move(child.below.added));
        add(&modified_, element, child.self == Self::kModified, std::move(child.below.modified));
        add(&removed_, element, replaced || child.self == Self::kRemoved,
            std::move(child.below.removed));
    }
    Difference take() {
        return {FieldSet::of(std::move(added_)), FieldSet::of(std::move(modified_)),
                FieldSet::of(std::move(removed_))};
    }

  private:
    using Nodes = std::vector<FieldSet::Node>;
    static void add(Nodes* out, const PathElement& element, bool member, FieldSet below) {
        if (member || !below.empty()) out->push_back({element, member, std::move(below)});
    }

    Nodes added_;
    Nodes modified_;
    Nodes removed_;
};

Self compare_whole(const json::value* before, const json::value* after) {
    return before == nullptr   ? Self::kAdded
           : after == nullptr  ? Self::kRemoved
           : json_equal(*before, *after) ? Self::kSame
                               : Self::kModified;
}

Compared compare_values(const json::value* before, const json::value* after, const Type& type);

Difference compare_maps(const json::value* before, const json::value* after, const Type& type) {
    Collector out;
    zip_members(before, after,
                [&](std::string_view name, const json::value* left, const json::value* right) {
                    Compared child = compare_values(left, right, member_type(type, name));
                    if (child.self != Self::kSame || !child.below.empty())
                        out.add(field_element(name), std::move(child));
                });
    return out.take();
}

bool same(const Item& a, const Item& b) {
    return std::equal(a.values.begin(), a.values.end(), b.values.begin(), b.values.end(),
                      [](const json::value* x, const json::value* y) { return json_equal(*x, *y); });
}

// Elements that are there more than once cannot be told apart: together they are one thing.
Compared compare_items(const Item* before, const Item* after, const Type& type) {
    const auto only = [](const Item* item) { return item == nullptr ? nullptr : item->values[0]; };
    const bool many_before = before != nullptr && before->values.size() > 1;
    const bool many_after = after != nullptr && after->values.size() > 1;
    if (!many_before && !many_after) return compare_values(only(before), only(after), type);
    Compared out;
    if (many_before && many_after) {
        if (!same(*before, *after)) out.self = Self::kModified;
        return out;
    }
    const Item* one = many_before ? after : before;
    if (one == nullptr) {
        out.self = many_before ? Self::kRemoved : Self::kAdded;
        return out;
    }
    out = many_before ? compare_values(nullptr, only(one), type)
                      : compare_values(only(one), nullptr, type);
    out.self = Self::kReplaced;
    return out;
}

Difference compare_lists(const json::value* before, const json::value* after, const Type& type) {
    const auto left = Items::of(before, type);
    const auto right = Items::of(after, type);
    // Nobody can own elements that nothing tells apart.
    if (!left || !right) return {};
    Collector out;
    for (const Item& item : left->all())
        out.add(item.element, compare_items(&item, right->find(item.element), element_type(type)));
    for (const Item& item : right->all())
        if (left->find(item.element) == nullptr)
            out.add(item.element, compare_items(nullptr, &item, element_type(type)));
    return out.take();
}

Compared compare_values(const json::value* before, const json::value* after, const Type& type) {
    const Shape was = shape_of(before, type);
    const Shape is = shape_of(after, type);
    Compared out;
    if (was != is && was != Shape::kNothing && is != Shape::kNothing) {
        // Untyped, and something else than before.
        out.self = Self::kModified;
        if (!is_whole(was, type)) out.below.removed = compare_maps(before, nullptr, type).removed;
        if (!is_whole(is, type)) out.below.added = compare_maps(nullptr, after, type).added;
        return out;
    }
    const Shape shape = is == Shape::kNothing ? was : is;
    // That it is null and not empty, or the other way round, is a difference, too.
    if (is_whole(shape, type) || (is_empty(before) && is_empty(after))) {
        out.self = compare_whole(before, after);
        return out;
    }
    out.below = shape == Shape::kMap ? compare_maps(before, after, type)
                                     : compare_lists(before, after, type);
    if (before == nullptr) out.self = Self::kAdded;
    if (after == nullptr) out.self = Self::kRemoved;
    return out;
}

// What `value` says of the things below it; `self`: whether it stands for itself.
FieldSet fields_below(const json::value& value, const Type& type, bool* self);

FieldSet map_fields(const json::value& value, const Type& type) {
    std::vector<FieldSet::Node> out;
    for (const auto& [name, member] : value.get_object()) {
        bool self = false;
        FieldSet below = fields_below(member, member_type(type, name), &self);
        const bool bare = member.is_null() || (member.is_object() && is_empty(&member));
        out.push_back(
            {field_element(name), self || bare || type.field(name) == nullptr, std::move(below)});
    }
    return FieldSet::of(std::move(out));
}

FieldSet list_fields(const json::value& value, const Type& type) {
    std::vector<FieldSet::Node> out;
    const auto items = Items::of(&value, type);
    if (!items) return {};
    for (const Item& item : items->all()) {
        bool self = false;
        FieldSet below;
        if (item.values.size() == 1)
            below = fields_below(*item.values[0], element_type(type), &self);
        out.push_back({item.element, true, std::move(below)});
    }
    return FieldSet::of(std::move(out));
}

FieldSet fields_below(const json::value& value, const Type& type, bool* self) {
    const Shape shape = shape_of(&value, type);
    if (is_whole(shape, type)) {
        *self = true;
        return {};
    }
    if (shape == Shape::kMap && value.is_object()) return map_fields(value, type);
    if (shape == Shape::kList && value.is_array()) return list_fields(value, type);
    return {};
}

}  // namespace

Difference compare(const json::value& before, const json::value& after, const Type& type) {
    return compare_values(&before, &after, type).below;
}

FieldSet fields_of(const json::value& value, const Type& type) {
    bool self = false;
    return fields_below(value, type, &self);
}

FieldSet with_declared_fields(const FieldSet& set, const Type& type) {
    FieldSet out;
    for (const auto& node : set.nodes()) {
        const bool field = node.element.kind == PathElement::Kind::kField;
        const bool declared = field && type.field(node.element.text) != nullptr;
        const Type& below = field ? member_type(type, node.element.text) : element_type(type);
        out.add(node.element, node.member || declared, with_declared_fields(node.below, below));
    }
    return out;
}

}  // namespace api::apply
