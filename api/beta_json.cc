// decode_beta_json(): the fields that have another name or place in v1.

#include <boost/json/object.hpp>

#include "api/beta_versions.h"
#include "api/codec/server_json.h"

namespace api {
namespace {

using JsonObject = boost::json::object;

// Calls `move` for each object at a path of names, each followed by a dot. Lists are transparent.
void for_objects_at(boost::json::value* value, std::string_view path, void (*move)(JsonObject&)) {
    if (value == nullptr) return;
    if (auto* list = value->if_array())
        for (auto& item : *list)
            for_objects_at(&item, path, move);
    JsonObject* object = value->if_object();
    if (object == nullptr) return;
    if (path.empty()) return move(*object);
    const std::size_t dot = path.find('.');
    for_objects_at(object->if_contains(path.substr(0, dot)), path.substr(dot + 1), move);
}

// The functions below only add fields, because decoding ignores those that v1 does not have.

void copy_member(JsonObject& object, const char* from, const char* to) {
    if (const auto* value = object.if_contains(from))
        object.emplace(to, boost::json::value(*value));
}

void move_ingress_backend(JsonObject& backend) {
    if (!backend.contains("serviceName")) return;
    JsonObject service;
    service["name"] = backend["serviceName"];
    const auto& port = backend["servicePort"];
    service["port"].emplace_object()[port.is_string() ? "name" : "number"] = port;
    backend["service"] = std::move(service);
}

void move_basic_device(JsonObject& device) {
    const boost::json::value basic = device["basic"];
    if (const auto* fields = basic.if_object())
        for (const auto& field : *fields)
            device[field.key()] = field.value();
}

void move_exact_request(JsonObject& request) {
    const auto* name = request["deviceClassName"].if_string();
    if (name != nullptr && !name->empty()) request.emplace("exactly", JsonObject(request));
}

constexpr struct {
    std::string_view kind;
    std::string_view path;
    void (*move)(JsonObject&);
} kMovedFields[] = {
    {"Ingress", "spec.backend.", move_ingress_backend},
    {"Ingress", "spec.rules.http.paths.backend.", move_ingress_backend},
    {"Ingress", "spec.", [](JsonObject& o) { copy_member(o, "backend", "defaultBackend"); }},
    {"EndpointSlice", "endpoints.",
     [](JsonObject& o) { copy_member(o, "topology", "deprecatedTopology"); }},
    {"PriorityLevelConfiguration", "spec.limited.",
     [](JsonObject& o) { copy_member(o, "assuredConcurrencyShares", "nominalConcurrencyShares"); }},
    {"ResourceSlice", "spec.devices.", move_basic_device},
    {"ResourceClaim", "spec.devices.requests.", move_exact_request},
    {"ResourceClaimTemplate", "spec.spec.devices.requests.", move_exact_request}};

}  // namespace

bool decode_beta_json(const TypeMeta& type, std::string_view text, Message* out) {
    auto value = parse_server_json(text);
    if (!value) return false;
    for (const auto& [kind, path, move] : kMovedFields)
        if (kind == type.kind) for_objects_at(&*value, path, move);
    return from_value(*value, out) && convert_beta_values(out);
}

}  // namespace api
