// What is particular to secrets and config maps.

#include <algorithm>

#include "api/codec/bounded.h"
#include "api/codec/json.h"
#include "api/names.h"
#include "api/proto/core_v1_config.pb.h"
#include "api/service_account.h"
#include "api/kinds/cells.h"
#include "api/kinds/core/core.h"
#include "api/kinds/pem.h"
#include "api/kinds/shared.h"

namespace kinds {

using api::core::ConfigMap;
using api::core::Secret;

namespace {

template <class Map>
std::size_t size_of(const Map& map) {
    std::size_t size = 0;
    for (const auto& [key, value] : map)
        size += value.size();
    return size;
}

// Both kinds hold up to a mebibyte.
void check_size(std::size_t size, const Place& at) {
    constexpr std::size_t kMost = 1 << 20;
    if (size > kMost) at.too_long(kMost);
}

template <class Map>
void check_keys(const Map& data, const Place& at) {
    for (const auto key : names_of(data))
        at.key(key).obeys(key, api::bad_config_map_key);
}

// A file of docker's, in JSON.
void check_registry_file(const Secret& secret, const char* key, const Place& data) {
    const Place at = data.key(key);
    const auto entry = secret.data().find(key);
    if (entry == secret.data().end()) return at.required();
    const auto value = api::parse_json(entry->second, api::Budget());
    if (!value)
        at.invalid("<secret contents redacted>", value.error().message);
    else if (!value->is_object() && !value->is_null())
        at.invalid("<secret contents redacted>",
                   "json: cannot unmarshal into Go value of type map[string]interface {}");
}

// What programs that use secrets of a type rely on.
void check_type(const Secret& secret, const Place& data) {
    const std::string& type = secret.type();
    const auto has = [&secret](const char* key) { return secret.data().contains(key); };
    const auto needs = [&](const char* key) {
        if (!has(key)) data.key(key).required();
    };
    if (type == "kubernetes.io/dockercfg") check_registry_file(secret, ".dockercfg", data);
    if (type == "kubernetes.io/dockerconfigjson")
        check_registry_file(secret, ".dockerconfigjson", data);
    if (type == "kubernetes.io/basic-auth" && !has("username") && !has("password")) {
        needs("username");
        needs("password");
    }
    if (type == "kubernetes.io/ssh-auth" &&
        (!has("ssh-privatekey") || secret.data().at("ssh-privatekey").empty()))
        data.key("ssh-privatekey").required();
    if (type == "kubernetes.io/tls") {
        needs("tls.crt");
        needs("tls.key");
    }
}

template <class Map>
bool same(const Map& a, const Map& b) {
    return a.size() == b.size() && std::all_of(a.begin(), a.end(), [&](const auto& entry) {
               const auto it = b.find(entry.first);
               return it != b.end() && it->second == entry.second;
           });
}

// What was made immutable stays so, with its data.
template <class T>
void check_immutable(const T& now, const T& before, const Place& at) {
    constexpr const char* kWhy = "field is immutable when `immutable` is set";
    if (!before.immutable()) return;
    if (!now.immutable()) (at / "immutable").forbidden(kWhy);
    if (!same(now.data(), before.data())) (at / "data").forbidden(kWhy);
    if constexpr (requires { now.binarydata(); })
        if (!same(now.binarydata(), before.binarydata())) (at / "binaryData").forbidden(kWhy);
}

// stringData is a way to write data, and is never read.
void complete_secret(Secret* secret) {
    for (const auto& [key, value] : secret->stringdata())
        (*secret->mutable_data())[key] = value;
    secret->clear_stringdata();
}

void check_secret(const Secret& secret, const Place& at) {
    const Place data = at / "data";
    check_keys(secret.data(), data);
    check_size(size_of(secret.data()), data);
    check_type(secret, data);
    // A controller fills in the rest.
    if (secret.type() == api::kTokenSecretType &&
        api::annotation(secret, api::kAccountNameAnnotation).empty())
        (at / "metadata" / "annotations").key(api::kAccountNameAnnotation).required();
}

Warnings secret_warnings(const Secret& secret, const Secret* /*old*/) {
    if (secret.type() != "kubernetes.io/tls") return {};
    const auto value = [&](const char* key) {
        const auto it = secret.data().find(key);
        return it == secret.data().end() ? std::string() : it->second;
    };
    const std::string wrong = bad_key_pair(value("tls.crt"), value("tls.key"));
    return wrong.empty() ? Warnings() : Warnings{wrong};
}

void check_secret_update(const Secret& now, const Secret& before, const Place& at) {
    if (now.type() != before.type()) (at / "type").invalid(now.type(), "field is immutable");
    check_immutable(now, before, at);
}

void check_config_map(const ConfigMap& map, const Place& at) {
    check_keys(map.data(), at / "data");
    for (const auto key : names_of(map.binarydata()))
        if (map.data().contains(std::string(key)))
            (at / "data").key(key).invalid(key, "duplicate of key present in binaryData");
    check_keys(map.binarydata(), at / "binaryData");
    // All of it: a path without a name.
    check_size(size_of(map.data()) + size_of(map.binarydata()), at.key(""));
}

void check_config_map_update(const ConfigMap& now, const ConfigMap& before, const Place& at) {
    check_immutable(now, before, at);
}

Cells config_map_cells(const api::core::ConfigMap& m, const CellContext& c) {
    return {m.metadata().name(), m.data().size() + m.binarydata().size(), age_of(m, c)};
}

Cells secret_cells(const api::core::Secret& s, const CellContext& c) {
    return {s.metadata().name(), s.type(), s.data().size(), age_of(s, c)};
}

}  // namespace

BuiltIn secret_rules() {
    return {.check = typed<check_secret>,
            .check_update = typed<check_secret_update>,
            .warnings = typed<secret_warnings>,
            .defaults = {.constants = {{"core.v1.Secret", "type", "Opaque"}},
                         .completions = {{"core.v1.Secret", typed<complete_secret>}}},
            .cells = typed<secret_cells>};
}

BuiltIn config_map_rules() {
    return {.check = typed<check_config_map>,
            .check_update = typed<check_config_map_update>,
            .cells = typed<config_map_cells>};
}

}  // namespace kinds
