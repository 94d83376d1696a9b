#include "hosts/objects/spec_manifests.h"

#include <fmt/format.h>

#include <filesystem>
#include <set>

#include "api/codec/yaml.h"
#include "api/status.h"
#include "base/abandon.h"
#include "base/file.h"
#include "net/http.h"

namespace tools {

namespace json = boost::json;

namespace {

struct SpecObject {
    std::string origin;  // for errors
    json::value json;
};

base::Result<std::vector<json::value>> objects_in_file(const Config& config,
                                                       const std::string& path) {
    TRY(const std::string text, read_spec_file(config, path));
    TRY(const auto documents, api::parse_yaml_documents(text));
    std::vector<json::value> out;
    for (const json::value& document : documents) {
        if (string_at(document, "/kind") == "List")
            std::ranges::copy(array_at(document, "/items"), std::back_inserter(out));
        else if (!document.is_null())
            out.push_back(document);
    }
    return out;
}

base::Result<std::vector<SpecObject>> read_spec_objects(const Config& config) {
    std::vector<SpecObject> out;
    std::set<std::string> seen;
    for (const std::string& path : config.workers.manifests) {
        const std::string file = "manifests: " + std::filesystem::path(path).filename().string();
        TRY(const auto objects, in_context(objects_in_file(config, path), file));
        for (int number = 1; const json::value& object : objects) {
            for (const std::string_view field : {"/apiVersion", "/kind", "/metadata/name"})
                if (string_at(object, field).empty())
                    return base::invalid_argument(fmt::format("{}: object {} has no {}", file,
                                                              number,
                                                              field.substr(field.rfind('/') + 1)));
            const std::string name =
                string_at(object, "/kind") + " " + string_at(object, "/metadata/name");
            const std::string space = string_at(object, "/metadata/namespace");
            // Two versions of one object would replace each other without end.
            if (!seen.insert(fmt::format("{} {} {}", string_at(object, "/apiVersion"), name,
                                         space.empty() ? "default" : space))
                     .second)
                return base::invalid_argument(fmt::format("{}: {} occurs twice", file, name));
            out.push_back({fmt::format("{}: {}", file, name), object});
            ++number;
        }
    }
    return out;
}

// `discovery` caches the documents by their paths.
base::Status apply_spec_object(const ApiEndpoint& api, const json::value& object,
                               std::map<std::string, json::value>* discovery) {
    const std::string version = string_at(object, "/apiVersion");
    const std::string group = group_version_path(version);
    if (!discovery->contains(group)) {
        const auto found = api.call("GET", group);
        if (!found && !api::is_not_found(found.error())) return found.error();
        (*discovery)[group] = found.value_or(nullptr);
    }
    const auto collection =
        collection_suffix(discovery->at(group),
                          {string_at(object, "/kind"), string_at(object, "/metadata/namespace")});
    if (!collection) return base::not_found(fmt::format("{:?} has no such kind", version));
    const auto applied = api.call(
        "APPLY",
        fmt::format("{}{}/{}?force=true&fieldManager=coxswain-manifests&fieldValidation=Strict",
                    group, *collection, net::percent_encode(string_at(object, "/metadata/name"))),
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
    TRY_VOID(read_spec_objects(config));
    return {};
}

base::Status apply_spec_manifests(const MasterHost& host) {
    // Short, because a shutdown waits for it.
    const ApiEndpoint api{host.api_url(), host.api_tls(), base::Millis(5000)};
    TRY(const Config config, host.config());
    TRY(const auto objects, read_spec_objects(config));
    std::map<std::string, json::value> discovery;
    base::Status out;
    for (const SpecObject& object : objects) {
        if (base::g_is_exiting) break;
        const base::Status done = apply_spec_object(api, object.json, &discovery);
        if (!done && out) out = done.error().with_context(object.origin);
    }
    return out;
}

std::string group_version_path(const std::string& api_version) {
    const auto slash = api_version.find('/');
    if (slash == api_version.npos) return "/api/" + net::percent_encode(api_version);
    return "/apis/" + net::percent_encode(api_version.substr(0, slash)) + "/" +
           net::percent_encode(api_version.substr(slash + 1));
}

std::optional<std::string> collection_suffix(const json::value& discovery,
                                             const KindInNamespace& wanted) {
    for (const json::value& resource : array_at(discovery, "/resources")) {
        const std::string plural = string_at(resource, "/name");
        if (string_at(resource, "/kind") != wanted.kind || plural.find('/') != plural.npos)
            continue;
        if (value_at(resource, "/namespaced") != true) return "/" + plural;
        const std::string& space = wanted.namespace_name;
        return "/namespaces/" + net::percent_encode(space.empty() ? "default" : space) + "/" +
               plural;
    }
    return std::nullopt;
}

}  // namespace tools
