#include "apiserver/encryption/stored_object.h"

#include <fmt/format.h>

#include <algorithm>
#include <boost/json/value.hpp>

#include "api/beta_versions.h"
#include "api/codec/envelope.h"
#include "api/codec/json.h"
#include "api/codec/server_json.h"
#include "api/release.h"
#include "api/status.h"
#include "base/ascii.h"
#include "api/kinds/built_in.h"
#include "api/schema/conversion/conversion.h"

namespace apiserver {
namespace {

namespace json = boost::json;
constexpr std::string_view kOldDefinition = "apiextensions.k8s.io/v1beta1";

// The value at `key`, taken out; null when there is none.
json::value take(json::object* from, std::string_view key) {
    const auto it = from->find(key);
    if (it == from->end()) return nullptr;
    json::value out = std::move(it->value());
    from->erase(it);
    return out;
}

void set_missing(json::object* object, std::string_view key, json::value value) {
    if (!value.is_null() && !object->contains(key)) (*object)[key] = std::move(value);
}

json::value lower(const json::value* text) {
    if (text == nullptr || !text->is_string()) return nullptr;
    return json::value(base::to_lower(text->as_string()));
}

void rename_paths(json::object* version) {
    auto* columns = version->if_contains("additionalPrinterColumns");
    if (columns == nullptr || !columns->is_array()) return;
    for (auto& column : columns->as_array())
        if (auto* object = column.if_object())
            set_missing(object, "jsonPath", take(object, "JSONPath"));
}

// What v1beta1 says of all versions at once, v1 says of each. Source: the conversions of
// apiextensions-apiserver.
void to_v1(json::object* definition) {
    auto* found = definition->if_contains("spec");
    if (found == nullptr || !found->is_object()) return;
    json::object& spec = found->as_object();
    const json::value version = take(&spec, "version");
    const json::value validation = take(&spec, "validation");
    const json::value subresources = take(&spec, "subresources");
    const json::value columns = take(&spec, "additionalPrinterColumns");
    const json::value selectable = take(&spec, "selectableFields");
    auto& versions = spec["versions"];
    if (!versions.is_array()) versions = json::array();
    if (versions.as_array().empty() && version.is_string())
        versions.as_array().push_back(
            json::object{{"name", version}, {"served", true}, {"storage", true}});
    for (auto& one : versions.as_array()) {
        auto* object = one.if_object();
        if (object == nullptr) continue;
        set_missing(object, "schema", validation);
        set_missing(object, "subresources", subresources);
        set_missing(object, "additionalPrinterColumns", columns);
        set_missing(object, "selectableFields", selectable);
        rename_paths(object);
    }
    set_missing(&spec, "scope", "Namespaced");
    set_missing(&spec, "preserveUnknownFields", true);
    if (auto* names = spec.if_contains("names"); names != nullptr && names->is_object()) {
        auto& all = names->as_object();
        const auto* kind = all.if_contains("kind");
        if (kind != nullptr && kind->is_string())
            set_missing(&all, "listKind", json::value(std::string(kind->as_string()) + "List"));
        set_missing(&all, "singular", lower(all.if_contains("kind")));
    }
    auto* conversion = spec.if_contains("conversion");
    if (conversion == nullptr || !conversion->is_object()) return;
    auto& how = conversion->as_object();
    json::value client = take(&how, "webhookClientConfig");
    json::value reviews = take(&how, "conversionReviewVersions");
    if (client.is_null()) return;
    json::object webhook{{"clientConfig", std::move(client)}};
    set_missing(&webhook, "conversionReviewVersions", std::move(reviews));
    set_missing(&how, "webhook", std::move(webhook));
}

std::unique_ptr<api::Message> new_of(const api::ResourceInfo& resource) {
    return std::unique_ptr<api::Message>(resource.prototype().New());
}

// In which resource's message an object of this type is; null when it is none of `resource`.
const api::ResourceInfo* form_of(const api::ResourceInfo& resource, const api::TypeMeta& type) {
    if (type.api_version == resource.storage_version || type.kind.empty()) return &resource;
    const auto* found = api::find_kind(type.api_version, type.kind);
    // A version that is not served.
    if (found == nullptr) return type.kind == resource.kind ? &resource : nullptr;
    return &api::stored_as(*found) == &resource ? found : nullptr;
}

std::unique_ptr<api::Message> from_envelope(const api::ResourceInfo& resource,
                                            std::string_view bytes) {
    const auto envelope = api::decode_envelope(bytes);
    if (!envelope) return nullptr;
    const auto* form = form_of(resource, envelope->type);
    if (form == nullptr) return nullptr;
    auto out = new_of(*form);
    if (api::is_convertible_beta(envelope->type)) {
        if (!api::decode_beta(envelope->type, envelope->raw, out.get())) return nullptr;
        kinds::complete_stored(*form, out.get());
        return out;
    }
    if (!out->ParseFromArray(envelope->raw.data(), static_cast<int>(envelope->raw.size())))
        return nullptr;
    return form == &resource ? std::move(out) : api::convert(*out, resource);
}

std::unique_ptr<api::Message> from_text(const api::ResourceInfo& resource, std::string_view text) {
    const auto type = api::peek_type(text);
    if (!type || type->kind != resource.kind) return nullptr;
    if (type->api_version == kOldDefinition) {
        json::value definition = api::parse_server_json(text).value_or(nullptr);
        if (!definition.is_object()) return nullptr;
        to_v1(&definition.as_object());
        auto out = new_of(resource);
        return api::from_value(definition, out.get()) ? std::move(out) : nullptr;
    }
    const auto* form = form_of(resource, *type);
    if (form == nullptr) return nullptr;
    auto out = new_of(*form);
    if (api::is_convertible_beta(*type) ? !api::decode_beta_json(*type, text, out.get())
                                        : !api::from_server_json(text, out.get()))
        return nullptr;
    kinds::complete_stored(*form, out.get());
    return form == &resource ? std::move(out) : api::convert(*out, resource);
}

// Of an object, and of those that it holds, takes out what does not fit ObjectMeta.
void drop_wrong_metadata(json::object* object) {
    for (auto& member : *object)
        if (auto* inner = member.value().if_object()) drop_wrong_metadata(inner);
    auto* metadata = object->if_contains("metadata");
    if (metadata == nullptr || !metadata->is_object() || !object->contains("kind") ||
        !object->contains("apiVersion"))
        return;
    api::meta::ObjectMeta kept;
    for (const auto& member : metadata->get_object()) {
        json::object alone;
        alone[member.key()] = member.value();
        if (api::meta::ObjectMeta one; api::from_value(alone, &one)) kept.MergeFrom(one);
    }
    *metadata = api::to_value(kept);
}

// Early servers stored the metadata of custom objects unchecked. Such an object must still be seen.
std::unique_ptr<api::Message> from_unchecked(const api::ResourceInfo& resource,
                                             std::string_view text) {
    auto value = api::parse_server_json(text);
    if (!value || !value->is_object()) return nullptr;
    drop_wrong_metadata(&value->get_object());
    auto out = new_of(resource);
    if (!api::from_value(*value, out.get()) || api::meta_of(*out).name().empty()) return nullptr;
    if (api::meta_of(*out).generation() == 0) api::mutable_meta(out.get())->set_generation(1);
    return out;
}

}  // namespace

std::unique_ptr<api::Message> decode_stored(const api::ResourceInfo& resource,
                                            std::string_view bytes) {
    if (api::is_envelope(bytes)) return from_envelope(resource, bytes);
    if (resource.has_own_message()) return from_text(resource, bytes);
    auto out = new_of(resource);
    return api::from_server_json(bytes, out.get()) ? std::move(out)
                                                   : from_unchecked(resource, bytes);
}

bool is_encrypted(std::string_view bytes) {
    return bytes.starts_with("k8s:enc:");
}

const char* why_undecodable(std::string_view bytes) {
    if (!is_encrypted(bytes)) return "object not decodable";
    if (!bytes.ends_with(kFailedDecryption)) return "data from the storage is not transformable";
    return "data from the storage is not transformable revision=0: cipher: message authentication "
           "failed";
}

base::Error undecodable_value(std::string_view key, const char* why) {
    std::string cause = std::string("StorageError: corrupt object: ") + why;
    // Without this gate, upstream reports only the innermost error.
    constexpr std::string_view kWrapper = "revision=0: ";
    if (const auto at = cause.find(kWrapper);
        at != cause.npos && !api::is_enabled("AllowUnsafeMalformedObjectDeletion"))
        cause.erase(0, at + kWrapper.size());
    return api::internal(fmt::format(
        "{1}: "
        "the value stored at {0} is corrupt, or encrypted with a key that is not available; if it "
        "is corrupt, an administrator can remove it with `coxctl del {0}`",
        key, cause));
}

base::Error missing_key(std::string_view key, std::string_view bytes) {
    if (bytes.starts_with(kRejectedPlaintext))
        return {base::Code::kInternal,
                fmt::format("{} is not encrypted; add the provider `identity: {{}}` to "
                            "--encryption-provider-config",
                            key)};
    // "k8s:enc:PROVIDER:VERSION:NAME:", where NAME may contain colons. The rest is binary.
    const auto is_text = [](char c) { return c >= ' ' && c <= '~'; };
    const std::string_view start = bytes.substr(0, 256);
    const std::string_view text(start.begin(), std::ranges::find_if_not(start, is_text));
    return {base::Code::kInternal,
            fmt::format("{} is encrypted with {}, and that key is missing or wrong; add it to "
                        "--encryption-provider-config",
                        key, text.substr(0, text.rfind(':')))};
}

bool is_written_by_go(const api::Message& object) {
    return api::meta_of(object).has_selflink();
}

std::string normalize_envelope(const api::ResourceInfo& resource, std::string_view bytes) {
    const auto envelope = api::decode_envelope(bytes);
    const auto* form = envelope ? form_of(resource, envelope->type) : nullptr;
    if (form == nullptr) return {};
    const auto object = new_of(*form);
    if (!object->ParseFromArray(envelope->raw.data(), static_cast<int>(envelope->raw.size())))
        return {};
    if (!api::canonicalize(object.get())) return {};
    api::mutable_meta(object.get())->clear_selflink();
    kinds::complete_stored(*form, object.get());
    return api::encode_envelope(envelope->type, *object);
}

}  // namespace apiserver
