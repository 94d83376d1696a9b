#include "simulate/input.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <span>

#include "api/codec/envelope.h"
#include "api/codec/scalars.h"
#include "api/codec/yaml.h"
#include "apiserver/cache/stored_object.h"
#include "base/ascii.h"
#include "base/file.h"
#include "kvstore/backup/snapshot_file.h"
#include "schema/conversion/conversion.h"
#include "simulate/field.h"

namespace simulate {
namespace {

namespace fs = std::filesystem;

constexpr const char* kSecretsOmitted = "Secrets are not loaded";

void note_activity(const json::value& value, Input* input) {
    constexpr std::string_view kPastTimes[] = {"creationTimestamp", "lastHeartbeatTime",
                                               "lastScheduleTime", "lastTransitionTime",
                                               "renewTime"};
    if (const auto* items = value.if_array())
        for (const auto& item : *items)
            note_activity(item, input);
    if (!value.is_object()) return;
    for (const auto& [key, field] : value.get_object()) {
        if (!field.is_string() || std::ranges::count(kPastTimes, std::string_view(key)) == 0)
            note_activity(field, input);
        else if (const auto time = parse_calendar_time(field.get_string()))
            input->taken_at = std::max(input->taken_at.value_or(*time), *time);
    }
}

// Whether to load an object of a built-in kind. Removes what would call another server.
bool screen(InputObject* object, Omissions* omissions) {
    const std::string kind = object->kind();
    const auto note = [&](const char* why) { (*omissions)[why].insert(object->key()); };
    if (kind == "Event" || kind == "Lease" || kind == "ComponentStatus") return false;
    if (kind == "Secret") return note(kSecretsOmitted), false;
    if (kind.ends_with("WebhookConfiguration"))
        return note("Admission webhooks are not called"), false;
    if (kind == "APIService") {
        if (!text_at(object->value, "/spec/service/name").empty())
            note("Aggregated API servers are not called");
        return false;
    }
    // Nothing would remove them, so a deleted node would stay and run its pods.
    if (kind == "Node" && object->metadata().erase("finalizers") > 0)
        note("The finalizers of these nodes are removed");
    if (kind == "HorizontalPodAutoscaler") note("HorizontalPodAutoscalers get no metrics");
    if (kind == "CustomResourceDefinition") {
        note("The operators of these CRDs do not run");
        if (text_at(object->value, "/spec/conversion/strategy") == "Webhook") {
            note("Conversion webhooks are not called");
            object->value.at("spec").as_object().erase("conversion");
        }
    }
    return true;
}

// Whatever the version: upstream stores CRDs as v1beta1, and old objects stay as they were written.
const api::ResourceInfo* find_built_in(const api::TypeMeta& type) {
    const auto slash = type.api_version.find('/');
    const std::string group = type.api_version.substr(0, slash == std::string::npos ? 0 : slash);
    for (const auto& resource : api::all_resources())
        if (resource.kind == type.kind && resource.group == group) return &api::stored_as(resource);
    return nullptr;
}

// Null if it is no object, such as a bitmap of node ports.
json::value stored_as_json(std::string_view key, std::string_view bytes, Omissions* omissions) {
    const auto envelope = api::decode_envelope(bytes);
    json::value value = envelope ? json::value() : api::parse_json(bytes).value_or(nullptr);
    const auto type = envelope
                          ? envelope->type
                          : api::TypeMeta{text_at(value, "/apiVersion"), text_at(value, "/kind")};
    if (const auto* stored = find_built_in(type); stored != nullptr && stored->has_own_message()) {
        if (const auto object = apiserver::decode_stored(*stored, bytes);
            object && api::canonicalize(object.get()))
            return api::to_value(*object, {stored->api_version(), std::string(stored->kind)});
    } else if (!envelope) {
        return value;
    }
    if (type.kind != "RangeAllocation")
        (*omissions)["Objects that cannot be decoded are not loaded"].emplace(key);
    return nullptr;
}

base::Status read_snapshot(const std::string& path, Input* input) {
    constexpr std::string_view kSecretKeys = "/registry/secrets/";
    TRY(const auto snapshot, kvstore::SnapshotFile::open(path));
    std::map<std::string_view, std::string_view> live;
    TRY_VOID(snapshot->for_each_version([&](const kvstore::SnapshotFile::Version& version) {
        if (version.is_deletion)
            live.erase(version.record.key);
        else if (version.record.key.starts_with("/registry/"))
            live[version.record.key] = version.record.value;
        return base::Status();
    }));
    if (live.empty()) return base::invalid_argument(path + ": has no keys below /registry/");
    for (const auto& [key, bytes] : live) {
        if (key.starts_with(kSecretKeys)) {
            input->omissions[kSecretsOmitted].emplace(key.substr(kSecretKeys.size()));
        } else if (apiserver::is_encrypted(bytes)) {
            input->omissions["Encrypted objects are not loaded"].emplace(key);
        } else if (auto object = stored_as_json(key, bytes, &input->omissions);
                   !text_at(object, "/metadata/uid").empty()) {
            TRY_VOID(input->add(std::move(object), path));
        }
    }
    return {};
}

base::Status read_documents(const std::string& path, Input* input) {
    TRY(const std::string text, base::read_file(path));
    // YAML forbids some characters and escapes that JSON allows.
    if (auto value = api::parse_json(text); value && value->is_structured())
        return input->add(std::move(*value), path);
    auto documents = api::parse_yaml_documents(text);
    if (!documents) return documents.error().with_context(path);
    if (const auto line = line_of_repeated_kind(text))
        return base::invalid_argument(
            fmt::format("{}:{}: a second kind in one document; put a line with --- between objects",
                        path, *line));
    for (std::size_t i = 0; i < documents->size(); ++i)
        TRY_VOID(input->add(
            std::move((*documents)[i]),
            documents->size() == 1 ? path : fmt::format("{}: document {}", path, i + 1)));
    return {};
}

base::Status read_directory(const std::string& path, Input* input) {
    std::set<std::string> files;
    std::error_code ec;
    fs::recursive_directory_iterator it(path, fs::directory_options::follow_directory_symlink, ec);
    for (; !ec && it != fs::end(it); it.increment(ec)) {
        const std::string type = base::to_lower(it->path().extension().string());
        if (it->path().filename().string().starts_with('.'))
            it.disable_recursion_pending();
        else if ((type == ".yaml" || type == ".yml" || type == ".json") && !it->is_directory(ec))
            files.insert(it->path());
    }
    if (ec) return base::invalid_argument(path + ": " + ec.message());
    if (files.empty()) return base::invalid_argument(path + ": has no .yaml, .yml or .json file");
    for (const auto& file : files)
        if (const fs::path name = fs::path(file).filename();
            name == "kustomization.yaml" || name == "Chart.yaml")
            return base::invalid_argument(
                file + ": render this directory first, with kubectl kustomize or helm template");
    for (const auto& file : files)
        TRY_VOID(read_documents(file, input));
    return {};
}

bool is_snapshot(const std::string& path) {
    // A named pipe can be opened only once.
    if (std::error_code ec; !fs::is_regular_file(path, ec)) return false;
    // A bbolt file begins with the number of its first page, and no text begins with zeros.
    const auto file = base::Mapping::open(path);
    return file && file->bytes().starts_with(std::string(8, '\0'));
}

}  // namespace

std::string text_at(const json::value& value, std::string_view pointer) {
    json::error_code ec;
    const auto* found = value.find_pointer(pointer, ec);
    return found != nullptr && found->is_string() ? std::string(found->get_string()) : "";
}

std::string InputObject::key() const {
    return api::key_of(text_at(value, "/metadata/namespace"), text_at(value, "/metadata/name"));
}

base::Status Input::read(const std::string& path) {
    if (is_snapshot(path)) return read_snapshot(path, this);
    std::error_code ec;
    const std::size_t seen_before = seen;
    const std::size_t first = objects.size();
    TRY_VOID(fs::is_directory(path, ec) ? read_directory(path, this) : read_documents(path, this));
    // A kubectl that fails or has the wrong context leaves an empty file or List, and an empty
    // cluster meets most expectations.
    if (seen == seen_before) return base::invalid_argument(path + ": has no objects");
    std::set<std::string> manifests;
    for (const InputObject& object : std::span(objects).subspan(first))
        if (const std::string name = object.kind() + " " + object.key();
            object.uid().empty() && !manifests.insert(name).second)
            omissions["Of several manifests for one object, only the last is used"].insert(name);
    return {};
}

base::Status Input::add(json::value value, const std::string& origin) {
    InputObject object{std::move(value), origin};
    const std::string kind = object.kind();
    const std::string version = text_at(object.value, "/apiVersion");
    auto* items =
        kind.ends_with("List") ? object.value.get_object().if_contains("items") : &object.value;
    if (items != nullptr && items->is_array()) {
        for (auto& item : items->get_array()) {
            // The items of a PodList, as the API returns it, do not repeat their type.
            if (auto* fields = item.if_object(); fields != nullptr && !fields->contains("kind")) {
                fields->emplace("kind", kind.substr(0, kind.rfind("List")));
                fields->emplace("apiVersion", version);
            }
            TRY_VOID(add(std::move(item), origin));
        }
        return {};
    }
    if (kind.empty() || version.empty() || text_at(object.value, "/metadata/name").empty())
        return base::invalid_argument(origin +
                                      ": an object needs apiVersion, kind and metadata.name");
    ++seen;
    if (api::find_kind(version, kind) != nullptr) {
        if (!object.uid().empty()) note_activity(object.value, this);
        if (!screen(&object, &omissions)) return {};
    }
    object.origin += fmt::format(": {} {}", kind, object.key());
    object.metadata().erase("managedFields");
    object.metadata().erase("resourceVersion");
    objects.push_back(std::move(object));
    return {};
}

base::Result<std::chrono::system_clock::time_point> parse_calendar_time(std::string_view text) {
    constexpr std::int64_t kYear2200 = 7'258'118'400;
    TRY(const auto time, api::codec::parse_rfc3339(text, false));
    if (time.seconds < 0 || time.seconds > kYear2200)
        return base::invalid_argument("must be between 1970 and 2200");
    return std::chrono::system_clock::time_point(std::chrono::seconds(time.seconds));
}

}  // namespace simulate
