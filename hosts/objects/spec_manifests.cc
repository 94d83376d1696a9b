#include "hosts/objects/spec_manifests.h"

#include <fmt/format.h>

#include <boost/algorithm/string/replace.hpp>
#include <filesystem>
#include <set>

#include "api/codec/yaml_file.h"
#include "api/status.h"
#include "base/abandon.h"
#include "base/file.h"
#include "net/http.h"

namespace tools {

namespace {

struct SpecObject {
    std::string origin;  // for errors
    json::value json;
};

// As for kubectl, whatever has `items` is a list.
base::Status collect_objects(json::value value, std::vector<json::value>* out) {
    json::value* items = value.is_object() ? value.get_object().if_contains("items") : nullptr;
    if (items == nullptr) {
        out->push_back(std::move(value));
        return {};
    }
    if (items->is_null()) return {};
    if (!items->is_array()) return base::invalid_argument("items: expected a list of objects");
    const std::string kind = string_at(value, "/kind");
    for (json::value& item : items->get_array()) {
        // The items of a PodList need not repeat their type.
        if (auto* fields = item.if_object(); fields != nullptr && !fields->contains("kind")) {
            fields->emplace("kind", kind.substr(0, kind.rfind("List")));
            fields->emplace("apiVersion", string_at(value, "/apiVersion"));
        }
        TRY_VOID(collect_objects(std::move(item), out));
    }
    return {};
}

base::Result<std::vector<json::value>> objects_in_file(const Config& config,
                                                       const std::string& path) {
    TRY(const std::string text, read_spec_file(config, path));
    TRY(auto documents, api::read_yaml_documents(text, path));
    std::vector<json::value> out;
    for (json::value& document : documents)
        if (!document.is_null()) TRY_VOID(collect_objects(std::move(document), &out));
    return out;
}

// What the API server stores once, whichever version of its group a manifest uses.
std::string identity_of(const json::value& object) {
    const std::string version = string_at(object, "/apiVersion");
    const std::string space = string_at(object, "/metadata/namespace");
    return fmt::format("{} {} {} {}", version.substr(0, version.find('/') + 1),
                       string_at(object, "/kind"), space.empty() ? "default" : space,
                       string_at(object, "/metadata/name"));
}

base::Result<std::vector<SpecObject>> read_spec_objects(const Config& config) {
    std::vector<SpecObject> out;
    std::set<std::string> seen;
    for (const std::string& path : config.workers.manifests) {
        const std::string file = std::filesystem::path(path).filename().string();
        TRY(auto objects, in_context(objects_in_file(config, path), file));
        for (int number = 1; json::value & object : objects) {
            for (const std::string_view field : {"/apiVersion", "/kind", "/metadata/name"})
                if (string_at(object, field).empty())
                    return base::invalid_argument(fmt::format("{}: object {} has no {}", file,
                                                              number,
                                                              field.substr(field.rfind('/') + 1)));
            const std::string name =
                string_at(object, "/kind") + " " + string_at(object, "/metadata/name");
            // Two versions of one object would replace each other without end.
            if (!seen.insert(identity_of(object)).second)
                return base::invalid_argument(fmt::format("{}: {} occurs twice", file, name));
            // The output of kubectl get has these, and server-side apply would fail on them.
            for (const std::string_view field : {"resourceVersion", "uid", "managedFields"})
                object.at("metadata").as_object().erase(field);
            out.push_back({fmt::format("{}: {}", file, name), std::move(object)});
            ++number;
        }
    }
    return out;
}

base::Status apply_spec_object(const ApiEndpoint& api, const json::value& object,
                               std::map<std::string, json::value>* discovery) {
    TRY(const std::string collection, find_collection(api, object, discovery));
    if (collection.empty())
        return base::not_found(
            fmt::format("{:?} has no such kind", string_at(object, "/apiVersion")));
    const auto applied = api.call(
        "APPLY",
        fmt::format("{}/{}?force=true&fieldManager=coxswain-manifests&fieldValidation=Strict",
                    collection, net::percent_encode(string_at(object, "/metadata/name"))),
        object);
    // Without the request's path, for which a condition has no room.
    return applied ? base::Status() : api::from_status(api::to_status(applied.error()));
}

}  // namespace

base::Result<std::string> read_spec_file(const Config& config, const std::string& path) {
    if (config.host_dir.empty() || path.find(kInstalledFiles) == path.npos)
        return base::invalid_argument(
            fmt::format("expected a file of the specification, as $FILES/NAME, not {:?}", path));
    return base::read_file(path);
}

base::Status check_spec_manifests(const Config& config) {
    TRY_VOID(in_context(read_spec_objects(config), "manifests"));
    return {};
}

base::Status apply_spec_manifests(const MasterHost& host) {
    // Short, because a shutdown waits for it.
    const ApiEndpoint api{host.api_url(), host.api_tls(), base::Millis(5000)};
    TRY(const Config config, host.config());
    TRY(const auto objects, read_spec_objects(config));
    std::map<std::string, json::value> discovery;
    std::vector<base::Error> errors;
    for (const SpecObject& object : objects) {
        if (base::g_is_exiting) break;
        const base::Status done = apply_spec_object(api, object.json, &discovery);
        if (!done) errors.push_back(done.error().with_context(object.origin));
    }
    if (errors.empty()) return {};
    if (errors.size() == 1) return errors[0];
    return base::Error{errors[0].code, fmt::format("{} objects failed, first {}", errors.size(),
                                                   errors[0].message)};
}

base::Result<std::string> find_collection(const ApiEndpoint& api, const json::value& object,
                                          std::map<std::string, json::value>* discovery) {
    const std::string version = string_at(object, "/apiVersion");
    const std::string root = (version.find('/') == version.npos ? "/api/" : "/apis/") +
                             boost::replace_first_copy(net::percent_encode(version), "%2F", "/");
    if (!discovery->contains(root)) {
        const auto found = api.call("GET", root);
        if (!found && !api::is_not_found(found.error())) return found.error();
        (*discovery)[root] = found.value_or(nullptr);
    }
    for (const json::value& resource : array_at(discovery->at(root), "/resources")) {
        const std::string plural = string_at(resource, "/name");
        if (string_at(resource, "/kind") != string_at(object, "/kind") ||
            plural.find('/') != plural.npos)
            continue;
        if (value_at(resource, "/namespaced") != true) return root + "/" + plural;
        const std::string space = string_at(object, "/metadata/namespace");
        return root + "/namespaces/" + net::percent_encode(space.empty() ? "default" : space) +
               "/" + plural;
    }
    return "";
}

}  // namespace tools
