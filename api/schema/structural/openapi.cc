// Schemas in OpenAPI documents: apiextensions-apiserver's pkg/controller/openapi.

#include <algorithm>
#include <boost/json.hpp>

#include "api/codec/json.h"
#include "api/codec/json_equal.h"
#include "api/proto/apiextensions_v1.pb.h"
#include "api/schema/structural/node.h"

namespace api::structural {

namespace json = boost::json;

namespace {

void erase_all(json::object* schema, std::initializer_list<const char*> names) {
    for (const char* name : names)
        schema->erase(name);
}

bool is_true(const json::object& schema, const char* name) {
    const auto* v = schema.if_contains(name);
    return v != nullptr && v->is_bool() && v->get_bool();
}

// Calls `visit(schema)` for each schema that is a part of the structure below.
template <class Visit>
void for_each_child(json::object* schema, const Visit& visit) {
    if (auto* properties = schema->if_contains("properties"))
        for (auto& property : properties->as_object())
            visit(&property.value().as_object());
    for (const char* name : {"items", "additionalProperties"})
        if (auto* child = schema->if_contains(name); child != nullptr && child->is_object())
            visit(&child->get_object());
}

json::object reference(std::string_view to) {
    return {{"$ref", json::string(to.data(), to.size())}};
}

void add_meta(json::object* schema, std::string_view metadata_ref) {
    auto& properties = schema->emplace("properties", json::object()).first->value().as_object();
    // A conformance test matches the first two words.
    properties["apiVersion"] = json::object{
        {"type", "string"},
        {"description", "APIVersion defines the API group and version of the object."}};
    properties["kind"] =
        json::object{{"type", "string"}, {"description", "The kind of the object."}};
    properties["metadata"] = reference(metadata_ref);
}

// Embedded resources have what every object has, and must have a type.
void describe_embedded(json::object* schema, std::string_view metadata_ref) {
    for_each_child(schema, [&](json::object* child) { describe_embedded(child, metadata_ref); });
    if (!is_true(*schema, "x-kubernetes-embedded-resource")) return;
    add_meta(schema, metadata_ref);
    auto& required = schema->emplace("required", json::array()).first->value().as_array();
    for (const char* name : {"kind", "apiVersion"})
        if (std::ranges::none_of(required, [&](const auto& one) { return json_equal(one, name); }))
            required.push_back(name);
}

// Old clients of v2 know neither alternatives nor null, and take what is described for all there
// may be.
void simplify(json::object* schema) {
    erase_all(schema, {"allOf", "anyOf", "oneOf", "not"});
    if (is_true(*schema, "nullable"))
        erase_all(schema, {"type", "nullable", "items", "properties"});
    if (is_true(*schema, "x-kubernetes-preserve-unknown-fields"))
        erase_all(schema, {"type", "items", "properties"});
    // Who may be null need not be there.
    auto* properties = schema->if_contains("properties");
    if (auto* required = schema->if_contains("required");
        required != nullptr && properties != nullptr) {
        json::array kept;
        for (const auto& name : required->as_array()) {
            const auto* property = properties->as_object().if_contains(name.as_string());
            if (property == nullptr || !is_true(property->as_object(), "nullable"))
                kept.push_back(name);
        }
        if (kept.empty())
            schema->erase("required");
        else
            *required = std::move(kept);
    }
    for_each_child(schema, simplify);
}

bool is_structural(const Props* props) {
    if (props == nullptr) return false;
    FieldErrors errors;
    check_structure(*props, "", &errors);
    return errors.empty();
}

}  // namespace

json::object openapi_v3(const Props* props, std::string_view metadata_ref) {
    if (!is_structural(props)) return {{"type", "object"}};
    json::object out = to_value(*props).as_object();
    add_meta(&out, metadata_ref);
    describe_embedded(&out, metadata_ref);
    return out;
}

json::object openapi_v2(const Props* props, std::string_view metadata_ref) {
    // Anything more would make old clients refuse the fields that are not described.
    if (!is_structural(props) || props->xkubernetespreserveunknownfields())
        return {{"type", "object"}};
    json::object out = to_value(*props).as_object();
    simplify(&out);
    add_meta(&out, metadata_ref);
    describe_embedded(&out, metadata_ref);
    return out;
}

}  // namespace api::structural
