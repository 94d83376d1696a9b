#include "api/schema/structural/merge_type.h"

#include "api/codec/json.h"
#include "api/proto/custom.pb.h"
#include "api/schema/apply/message_types.h"
#include "api/schema/structural/node.h"

namespace api::structural {

using apply::Type;

namespace {

Type::Kind kind_of(const Node& node) {
    // Upstream has no type for these: what is neither is refused later.
    if (node.int_or_string) return Type::Kind::kUntyped;
    switch (node.type) {
        case Node::Type::kAny:
            return Type::Kind::kUntyped;
        case Node::Type::kObject:
            return Type::Kind::kMap;
        case Node::Type::kArray:
            return Type::Kind::kList;
        case Node::Type::kBoolean:
            return Type::Kind::kBoolean;
        case Node::Type::kString:
            return Type::Kind::kString;
        case Node::Type::kInteger:
        case Node::Type::kNumber:
            break;
    }
    return Type::Kind::kNumber;
}

// apiVersion, kind and metadata are as in all objects, whatever the schema says.
void make_resource(Type* type) {
    const Type& plain = apply::type_of(coxswain::api::CustomObject::descriptor());
    std::erase_if(type->fields, [&](const auto& f) { return plain.field(f.name) != nullptr; });
    type->fields.insert(type->fields.end(), plain.fields.begin(), plain.fields.end());
    type->sort_fields();
}

}  // namespace

MergeType::MergeType(const Schema& schema) {
    const Type* described = add(&schema.root(), false);
    Type root = *described;
    if (root.kind != Type::Kind::kMap) root.element = &apply::untyped();
    root.kind = Type::Kind::kMap;
    root.atomic = false;
    make_resource(&root);
    root_ = &all_.emplace_back(std::move(root));
}

const Type* MergeType::add(const Node* node, bool preserve) {
    if (node == nullptr) return &apply::untyped();
    preserve = preserve || node->preserve_unknown;
    Type out;
    out.kind = kind_of(*node);
    out.atomic = node->atomic_map;
    if (out.kind == Type::Kind::kMap) add_map(*node, preserve, &out);
    if (out.kind == Type::Kind::kList) add_list(*node, preserve, &out);
    return &all_.emplace_back(std::move(out));
}

void MergeType::add_map(const Node& node, bool preserve, Type* out) {
    for (const auto& [name, property] : node.properties)
        out->fields.push_back({name, add(property.get(), preserve)});
    out->sort_fields();
    if (node.embedded) make_resource(out);
    const bool others =
        node.has_additional ? node.additional_allowed : preserve || node.properties.empty();
    if (node.additional != nullptr)
        out->element = add(node.additional.get(), preserve);
    else if (others)
        out->element = &apply::untyped();
}

void MergeType::add_list(const Node& node, bool preserve, Type* out) {
    out->atomic = node.list_type == Node::ListType::kAtomic;
    out->element = add(node.items.get(), preserve);
    for (const auto& key : node.list_keys) {
        const Node* field = node.items == nullptr ? nullptr : node.items->field(key);
        const bool otherwise = field != nullptr && field->default_value;
        out->keys.push_back({key, otherwise ? json_text(*field->default_value) : ""});
    }
}

}  // namespace api::structural
