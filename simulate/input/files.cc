#include <fmt/format.h>
#include <re2/re2.h>

#include <algorithm>
#include <filesystem>

#include "api/codec/envelope.h"
#include "api/codec/json.h"
#include "api/schema/conversion/conversion.h"
#include "apiserver/encryption/stored_object.h"
#include "base/ascii.h"
#include "base/file.h"
#include "base/text_file.h"
#include "kvstore/backup/snapshot_file.h"
#include "simulate/input/archive.h"
#include "simulate/input/documents.h"
#include "simulate/input/kustomization.h"
#include "simulate/input/objects.h"
#include "simulate/input/sources.h"

namespace simulate {
namespace {

namespace fs = std::filesystem;

constexpr const char* kForeignFiles = "Files without Kubernetes objects are skipped";

void note_unreadable(std::string_view key, Caveats* caveats) {
    if (modeled_resource_at(key) != nullptr)
        caveats->doubt(Doubt::kUnreadable, std::string(key));
    else
        caveats->note("Encrypted or undecodable objects are not loaded", std::string(key));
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
json::value stored_as_json(std::string_view key, std::string_view bytes, Caveats* caveats) {
    const auto envelope = api::decode_envelope(bytes);
    json::value value = envelope ? json::value() : api::parse_json(bytes).value_or(nullptr);
    const auto type = envelope ? envelope->type
                               : api::TypeMeta{api::string_at(value, "/apiVersion"),
                                               api::string_at(value, "/kind")};
    if (const auto* stored = find_built_in(type); stored != nullptr && stored->has_own_message()) {
        if (const auto object = apiserver::decode_stored(*stored, bytes);
            object && api::canonicalize(object.get()))
            return api::to_value(*object, {stored->api_version(), std::string(stored->kind)});
    } else if (!envelope) {
        return value;
    }
    if (type.kind != "RangeAllocation") note_unreadable(key, caveats);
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
    input->lists_pdbs = true;
    for (const auto& [key, bytes] : live) {
        if (key.starts_with(kSecretKeys)) {
            input->caveats.note(kSecretsOmitted, std::string(key.substr(kSecretKeys.size())));
        } else if (apiserver::is_encrypted(bytes)) {
            note_unreadable(key, &input->caveats);
        } else if (auto object = stored_as_json(key, bytes, &input->caveats);
                   !api::string_at(object, "/metadata/uid").empty()) {
            TRY_VOID(input->add(std::move(object), path));
        }
    }
    return {};
}

bool is_snapshot(const std::string& path) {
    // A named pipe can be opened only once.
    if (std::error_code ec; !fs::is_regular_file(path, ec)) return false;
    // A bbolt file begins with the number of its first page, and no text begins with zeros.
    const auto file = base::Mapping::open(path);
    return file && file->bytes().starts_with(std::string(8, '\0'));
}

// The resource that a path such as "pods/default.json" or "default/pods.json" names; may be null.
const api::ResourceInfo* resource_in_path(const fs::path& path) {
    static const std::map<std::string, std::string> kAliases{{"pvs", "persistentvolumes"},
                                                             {"pvcs", "persistentvolumeclaims"}};
    for (std::string name : {path.parent_path().filename().string(), path.stem().string()}) {
        std::erase(name, '-');
        if (kAliases.contains(name)) name = kAliases.at(name);
        for (const auto& resource : api::all_resources())
            if (resource.plural == name || resource.singular == name ||
                std::ranges::count(resource.short_names, name) > 0)
                return &resource;
    }
    return nullptr;
}

// Older support bundles and kubectl releases write lists, and Insights objects, without a kind.
void add_missing_type(const std::string& file, json::value* document) {
    if (document->is_array()) *document = json::object{{"items", std::move(*document)}};
    auto* list = document->if_object();
    if (list == nullptr || list->contains("kind")) return;
    static const RE2 kLink(R"(/apis?/(.*?v\d\w*)/(?:namespaces/[^/]+/)?(\w+)(?:/[^/]+)?)");
    std::string version;
    std::string plural;
    const bool has_link =
        RE2::FullMatch(api::string_at(*document, "/metadata/selfLink"), kLink, &version, &plural);
    const auto* resource = resource_in_path(has_link ? plural : file);
    if (!list->contains("items")) {
        if (!has_link || resource == nullptr) return;
        (*list)["kind"] = resource->kind;
        (*list)["apiVersion"] = version;
    } else if (resource != nullptr && !api::string_at(*document, "/items/0/metadata/uid").empty()) {
        (*list)["kind"] = std::string(resource->kind) + "List";
        (*list)["apiVersion"] = has_link ? version : resource->api_version();
    } else if (has_link || !api::string_at(*document, "/items/0/metadata/name").empty()) {
        (*list)["kind"] = "List";
    }
}

// Not a configuration file, a discovery document or other data.
bool holds_objects(const json::value& document) {
    const auto* fields = document.if_object();
    if (fields == nullptr) return false;
    const std::string kind = api::string_at(document, "/kind");
    if (kind == "List" && !fields->contains("apiVersion"))
        return !api::string_at(document, "/items/0/kind").empty();
    if (kind.ends_with("List")) return fields->contains("items");
    return api::find_kind(api::string_at(document, "/apiVersion"), kind) != nullptr ||
           ((!api::string_at(document, "/metadata/name").empty() ||
             !api::string_at(document, "/metadata/generateName").empty()) &&
            (!kind.empty() || fields->contains("apiVersion")));
}

// `is_member`: it was found in a directory or archive, so it may be something else.
base::Status read_text(const std::string& file, std::string text, bool is_member, Input* input) {
    if (fs::path(file).filename() == "Chart.yaml")
        return base::invalid_argument(file + ": render this directory first, with helm template");
    // Of a base and its overlays, only the user knows which is meant.
    if (is_kustomization(file))
        return base::invalid_argument(
            file +
            ": give the directory of this kustomization itself, or the output of kubectl "
            "kustomize");
    static const RE2 kObject(R"re((?m)^(- )?(apiVersion|kind):|"(apiVersion|resourceVersion)":)re",
                             RE2::Latin1);
    text = base::to_utf8(std::move(text));
    if (!blank_out_logs(&text))
        input->caveats.doubt(Doubt::kNamespaces, file + " ends in a container's log");
    if (file.find("cluster-scoped-resources/") != std::string::npos)
        input->caveats.doubt(Doubt::kNamespaces, "a must-gather has only those of OpenShift");
    const bool must_parse = !is_member || RE2::PartialMatch(text, kObject);
    const bool is_error = text.starts_with("Error from server") || text.starts_with("error: ");
    auto documents = parse_documents(std::move(text), file);
    if (!documents && must_parse) return documents.error();
    // A collector that fails leaves an empty file, an error message, or "pods-errors.json".
    std::string collected = file;
    const bool lists_errors = RE2::Replace(&collected, R"(-errors\.json$)", "");
    const auto is_data = [](const json::value& v) {
        return (v.is_structured() || v.is_null()) && api::string_at(v, "/kind") != "Status";
    };
    const bool is_unusable = !documents || is_error || std::ranges::none_of(*documents, is_data);
    if (const auto* resource = resource_in_path(collected);
        is_error || ((lists_errors || is_unusable) && resource != nullptr && is_modeled(*resource)))
        input->caveats.doubt(Doubt::kUnreadable, file);
    if (is_unusable && is_member) return input->caveats.note(kForeignFiles, file), base::Status();
    for (std::size_t i = 0; i < documents->size(); ++i) {
        json::value& document = (*documents)[i];
        const auto origin =
            documents->size() == 1 ? file : fmt::format("{}: document {}", file, i + 1);
        if (!api::string_at(document, "/Items/0/selfLink").empty())
            return base::invalid_argument(
                origin + ": has an obsolete format; dump the cluster with a current kubectl");
        add_missing_type(file, &document);
        if (is_member && !holds_objects(document))
            input->caveats.note(kForeignFiles, file);
        else
            TRY_VOID(input->add(std::move(document), origin));
    }
    return {};
}

// Other files are noted by their extension, since a dump has thousands of logs.
bool is_wanted(const fs::path& name, Input* input) {
    for (const std::string part : name)
        if (part.starts_with('.') && part != ".") return false;
    const std::string type = base::to_lower(name.extension().string());
    if (type == ".yaml" || type == ".yml" || type == ".json" || is_kustomization(name)) return true;
    input->caveats.note("Only .json, .yaml and .yml files are read, not",
                        type.empty() ? "files without an extension" : "*" + type);
    return false;
}

base::Status read_directory(const std::string& path, Input* input) {
    // Kustomize and Helm are recognized before their templates fail to parse.
    std::set<std::pair<bool, std::string>> files;
    std::error_code ec;
    fs::recursive_directory_iterator it(path, fs::directory_options::follow_directory_symlink, ec);
    for (; !ec && it != fs::end(it); it.increment(ec)) {
        const std::string name = it->path().filename();
        if (name.starts_with('.'))
            it.disable_recursion_pending();
        else if (std::error_code broken; !it->is_directory(broken) && is_wanted(name, input))
            files.emplace(!is_kustomization(name) && name != "Chart.yaml", it->path());
    }
    if (ec) return base::invalid_argument(path + ": " + ec.message());
    if (files.empty()) return base::invalid_argument(path + ": has no .yaml, .yml or .json file");
    for (const auto& [is_plain, file] : files) {
        TRY(std::string text, base::read_file(file));
        TRY_VOID(read_text(file, std::move(text), true, input));
    }
    return {};
}

base::Status read_file_or_archive(const std::string& path, Input* input) {
    const ArchiveVisitor visitor{
        .wants = [&](const std::string& name) { return is_wanted(name, input); },
        .read = [&](const std::string& name,
                    std::string text) { return read_text(name, std::move(text), true, input); }};
    TRY(auto text, unpack(path, visitor));
    if (!text) return {};
    return read_text(path == "-" ? "standard input" : path, std::move(*text), false, input);
}

base::Status read_texts(const std::string& path, Input* input) {
    if (const auto kustomization = find_kustomization(path)) {
        TRY(auto parts, render_kustomization(*kustomization));
        for (auto& [origin, text] : parts)
            TRY_VOID(read_text(origin, std::move(text), false, input));
        return {};
    }
    std::error_code ec;
    return fs::is_directory(path, ec) ? read_directory(path, input)
                                      : read_file_or_archive(path, input);
}

}  // namespace

base::Status read_path(const std::string& path, Input* input) {
    if (is_snapshot(path)) return read_snapshot(path, input);
    const std::size_t seen_before = input->seen;
    const std::size_t first = input->objects.size();
    TRY_VOID(read_texts(path, input));
    // A kubectl that fails or has the wrong context leaves an empty file or List, and an empty
    // cluster meets most expectations.
    if (input->seen == seen_before) return base::invalid_argument(path + ": has no objects");
    // It has these lists once for each namespace, and every cluster has at least three.
    if (const int namespaces = input->lists["ReplicationControllerList"];
        namespaces > 0 && namespaces < 3 && namespaces == input->lists["EventList"])
        input->caveats.doubt(Doubt::kNamespaces, "cluster-info dump ran without --all-namespaces");
    std::set<std::pair<std::string, std::string>> manifests;
    for (std::size_t i = input->objects.size(); i-- > first;) {
        const InputObject& object = input->objects[i];
        const std::string name = object.kind() + " " + object.key();
        if (!object.uid().empty() || object.name().empty() ||
            manifests.emplace(api::string_at(object.value, "/apiVersion"), name).second)
            continue;
        input->caveats.note("Of several manifests for one object, only the last is used", name);
        input->objects.erase(input->objects.begin() + static_cast<std::ptrdiff_t>(i));
    }
    return {};
}

}  // namespace simulate
