#include "api/schema/openapi/schema.h"

#include <fmt/format.h>

#include <algorithm>
#include <boost/json.hpp>
#include <unordered_map>
#include <vector>

#include "api/codec/json_equal.h"
#include "api/codec/types.h"
#include "api/proto/meta_v1.pb.h"
#include "api/proto/options.pb.h"
#include "api/schema/custom_resource.h"
#include "api/schema/openapi/annotate.h"
#include "api/scheme.h"

namespace api::openapi {

namespace json = boost::json;
using google::protobuf::Descriptor;
using google::protobuf::FieldDescriptor;

namespace {

const coxswain::api::FieldTraits& traits(const FieldDescriptor* f) {
    return f->options().GetExtension(coxswain::api::field);
}

struct Required {
    std::string_view message;
    int field;
};
constexpr Required kRequired[] = {
#include "api/schema/openapi/required.inc"
};

bool is_required(const FieldDescriptor* f) {
    static const auto* all = [] {
        auto* out = new std::unordered_map<std::string_view, std::set<int>>;
        for (const auto& r : kRequired)
            (*out)[r.message].insert(r.field);
        return out;
    }();
    const auto it = all->find(f->containing_type()->full_name());
    return it != all->end() && it->second.contains(f->number());
}

// What the API calls each message: its kinds, by the message's name.
using Kinds = std::unordered_map<std::string, std::vector<json::object>>;

const Kinds& kinds() {
    static const auto* all = [] {
        auto* out = new Kinds;
        const auto add = [&](std::string_view api_version, std::string_view kind) {
            const std::string name = message_name_of(api_version, kind);
            if (name.empty()) return;
            auto& list = (*out)[name];
            auto entry = gvk(api_version, kind);
            if (std::ranges::none_of(list, [&](const auto& one) { return objects_equal(one, entry); }))
                list.push_back(std::move(entry));
        };
        for (const auto& r : all_resources()) {
            add(r.api_version(), r.kind);
            if (r.has_verb("list")) add(r.api_version(), r.list_kind());
            for (const auto& s : r.subresources)
                add(s.group_version.empty() ? r.api_version() : std::string(s.group_version),
                    s.kind);
        }
        add("v1", "APIResourceList");
        add("v1", "Status");
        add("v1", "DeleteOptions");
        return out;
    }();
    return *all;
}

json::object scalar(const FieldDescriptor* f) {
    switch (f->cpp_type()) {
        case FieldDescriptor::CPPTYPE_BOOL:
            return {{"type", "boolean"}};
        case FieldDescriptor::CPPTYPE_INT32:
            return {{"type", "integer"}, {"format", "int32"}};
        case FieldDescriptor::CPPTYPE_INT64:
            return {{"type", "integer"}, {"format", "int64"}};
        case FieldDescriptor::CPPTYPE_DOUBLE:
            return {{"type", "number"}, {"format", "double"}};
        default:
            break;
    }
    if (f->type() == FieldDescriptor::TYPE_BYTES) return {{"type", "string"}, {"format", "byte"}};
    return {{"type", "string"}};
}

json::object typed(const char* type) {
    return {{"type", type}};
}

// One type or the other; version 2 cannot say so and says `v2`.
json::object either(Dialect dialect, const char* one, const char* other, const char* v2) {
    if (dialect == Dialect::kV2) return typed(v2);
    return {{"oneOf", json::array{typed(one), typed(other)}}};
}

// The schema of a message whose JSON is no object of its fields.
json::object special(codec::Form form, const Descriptor* d, Dialect dialect) {
    switch (form) {
        case codec::Form::kTime:
        case codec::Form::kMicroTime:
            return {{"type", "string"}, {"format", "date-time"}};
        case codec::Form::kDuration:
            return typed("string");
        case codec::Form::kQuantity:
            return either(dialect, "string", "number", "string");
        case codec::Form::kIntOrString: {
            json::object out = either(dialect, "integer", "string", "string");
            out["format"] = "int-or-string";
            return out;
        }
        case codec::Form::kStringArray:
            return {{"type", "array"}, {"items", typed("string")}};
        case codec::Form::kRawJson:
            return d->name() == "JSON" ? json::object() : typed("object");
        default:
            return {};
    }
}

// stable.example.com/v1 CronTab → com.example.stable.v1.CronTab.
std::string custom_name(const ResourceInfo& r) {
    std::string out;
    for (std::string_view rest = r.group; !rest.empty();) {
        const auto dot = rest.rfind('.');
        out.append(rest.substr(dot + 1)) += '.';
        rest = dot == std::string_view::npos ? std::string_view() : rest.substr(0, dot);
    }
    return out.append(r.version).append(".").append(r.kind);
}

}  // namespace

std::string schema_name(const Descriptor* d) {
    std::string name(d->full_name());
    constexpr std::string_view kRoot = "k8s.io.";
    if (name.starts_with(kRoot)) name = "io.k8s." + name.substr(kRoot.size());
    for (auto& c : name)
        if (c == '_') c = '-';
    return name;
}

json::object gvk(std::string_view api_version, std::string_view kind) {
    const auto [group, version] = api::split_api_version(api_version);
    return {{"group", group}, {"version", version}, {"kind", kind}};
}

json::object Schemas::reference_to(std::string_view name) const {
    const char* prefix = dialect_ == Dialect::kV3 ? "#/components/schemas/" : "#/definitions/";
    return {{"$ref", std::string(prefix).append(name)}};
}

json::object Schemas::reference(const Descriptor* d) {
    if (seen_.insert(d).second) pending_.push_back(d);
    return reference_to(schema_name(d));
}

json::object Schemas::reference(const TypeRef& type) {
    if (type.message != nullptr) return reference(type.message);
    add_custom(*type.resource);
    return reference_to(custom_name(*type.resource) + (type.list ? "List" : ""));
}

// The object's schema is its definition's; its list is made as every list is.
void Schemas::add_custom(const ResourceInfo& r) {
    const std::string name = custom_name(r);
    if (all_.contains(name)) return;
    const auto metadata = reference(meta::ObjectMeta::descriptor()).at("$ref").as_string();
    const auto& version = r.custom->version();
    const auto* props = version.has_schema() ? &version.schema().openapiv3schema() : nullptr;
    json::object schema = dialect_ == Dialect::kV3 ? structural::openapi_v3(props, metadata)
                                                   : structural::openapi_v2(props, metadata);
    schema["x-kubernetes-group-version-kind"] = json::array{gvk(r.api_version(), r.kind)};
    json::array selectable;
    for (const auto& field : version.selectablefields())
        selectable.push_back(json::object{{"fieldPath", field.jsonpath().substr(1)}});
    if (!selectable.empty()) schema["x-kubernetes-selectable-fields"] = std::move(selectable);
    all_[name] = std::move(schema);
    json::object items = typed("array");
    items["items"] = reference_to(name);
    json::object list = typed("object");
    list["description"] = fmt::format("{} is a list of {}.", r.list_kind(), r.kind);
    list["required"] = json::array{"items"};
    list["properties"] = json::object{{"apiVersion", typed("string")},
                                      {"kind", typed("string")},
                                      {"metadata", reference(meta::ListMeta::descriptor())},
                                      {"items", std::move(items)}};
    list["x-kubernetes-group-version-kind"] = json::array{gvk(r.api_version(), r.list_kind())};
    all_[name + "List"] = std::move(list);
}

json::object Schemas::take() {
    json::object out;
    out.reserve(all_.size());
    for (auto& [name, schema] : all_)
        out[name] = std::move(schema);
    all_.clear();
    return out;
}

void Schemas::add_messages() {
    while (!pending_.empty()) {
        const Descriptor* const next = pending_.back();
        pending_.pop_back();
        add(next);
    }
}

void Schemas::add(const Descriptor* d) {
    const auto form = codec::type_info(d).form;
    json::object schema =
        form == codec::Form::kObject ? object_schema(d) : special(form, d, dialect_);
    if (const auto it = kinds().find(std::string(d->full_name())); it != kinds().end()) {
        json::array list;
        for (const auto& kind : it->second)
            list.push_back(kind);
        schema["x-kubernetes-group-version-kind"] = std::move(list);
    }
    json::value whole = std::move(schema);
    annotate(schema_name(d), dialect_, &whole);
    all_[schema_name(d)] = std::move(whole.get_object());
}

json::object Schemas::object_schema(const Descriptor* d) {
    json::object properties;
    json::array required;
    if (codec::type_info(d).type_meta) {
        properties["apiVersion"] = typed("string");
        properties["kind"] = typed("string");
    }
    add_fields(d, &properties, &required);
    json::object out = typed("object");
    if (!properties.empty()) out["properties"] = std::move(properties);
    if (!required.empty()) out["required"] = std::move(required);
    return out;
}

void Schemas::add_fields(const Descriptor* d, json::object* properties, json::array* required) {
    for (const auto& f : codec::type_info(d)) {
        if (f.inlined && f.message != nullptr) {
            add_fields(f.message, properties, required);
        } else if (!f.name.empty()) {
            (*properties)[f.name] = property(f.field);
            if (is_required(f.field)) required->emplace_back(f.name);
        }
    }
}

json::object Schemas::property(const FieldDescriptor* f) {
    json::object out;
    if (f->is_map()) {
        out = typed("object");
        out["additionalProperties"] = value_of(f->message_type()->map_value());
    } else if (f->is_repeated()) {
        out = typed("array");
        out["items"] = value_of(f);
    } else {
        out = value_of(f);
        // In version 3.0 nothing may stand beside a $ref.
        if (dialect_ == Dialect::kV3 && out.contains("$ref"))
            out = json::object{{"allOf", json::array{std::move(out)}}};
    }
    const auto& t = traits(f);
    const auto set = [&](const char* key, const std::string& value) {
        if (!value.empty()) out[key] = value;
    };
    set("x-kubernetes-patch-strategy", t.patch_strategy());
    set("x-kubernetes-patch-merge-key", t.patch_merge_key());
    set("x-kubernetes-list-type", t.list_type());
    if (t.list_map_key_size() > 0) {
        json::array keys;
        for (const auto& key : t.list_map_key())
            keys.emplace_back(key);
        out["x-kubernetes-list-map-keys"] = std::move(keys);
    }
    return out;
}

json::object Schemas::value_of(const FieldDescriptor* f) {
    const Descriptor* d = f->message_type();
    if (d == nullptr) return scalar(f);
    // Only protobuf needs a message for a list of strings.
    const auto form = codec::type_info(d).form;
    return form == codec::Form::kStringArray ? special(form, d, dialect_) : reference(d);
}

}  // namespace api::openapi
