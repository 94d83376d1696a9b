// Discovery: which groups, versions and resources there are, in the old form (a document a group
// version) and in the aggregated one (everything in one), and the OpenAPI documents.

#include <fmt/format.h>

#include <boost/json.hpp>
#include <map>

#include "api/codec/server_json.h"
#include "api/codec/yaml.h"
#include "api/release.h"
#include "api/schema/openapi/schema.h"
#include "api/status.h"
#include "apiserver/proxy/local_api_services.h"
#include "apiserver/discovery/shared_openapi.h"
#include "apiserver/proxy/api_services.h"
#include "apiserver/worker.h"
#include "api/schema/custom_resource.h"
#include "api/schema/openapi/openapi.h"

namespace apiserver {

namespace json = boost::json;

namespace {

struct GroupVersion {
    std::string_view group;
    std::string_view version;
    std::vector<const api::ResourceInfo*> resources;
    const RemoteDiscovery* remote = nullptr;  // another server has it
};

using GroupVersions = std::vector<GroupVersion>;

// Those of other servers stand with their group, or behind all.
void add_remote(ApiServices& services, GroupVersions* all) {
    for (const auto& remote : services.versions()) {
        const auto last = std::find_if(all->rbegin(), all->rend(),
                                       [&](const auto& gv) { return gv.group == remote.group; });
        const auto same = std::find_if(all->begin(), all->end(), [&](const auto& gv) {
            return gv.group == remote.group && gv.version == remote.version;
        });
        const GroupVersion entry{remote.group, remote.version, {}, remote.discovery.get()};
        if (same == all->end())
            all->insert(last == all->rend() ? all->end() : last.base(), entry);
        else if (same->resources.empty() ||
                 !api::find_resource(same->group, same->version, same->resources[0]->plural))
            *same = entry;
    }
}

// Clients resolve an ambiguous resource name to the first group that has it.
void sort_groups(ApiServices& services, GroupVersions* all) {
    std::map<std::string_view, int> priority;
    for (const auto& gv : *all)
        if (gv.remote == nullptr) priority.emplace(gv.group, group_priority(gv.group));
    for (const auto& remote : services.versions())
        priority[remote.group] = std::max(priority[remote.group], remote.group_priority);
    std::ranges::stable_sort(*all, {}, [&](const GroupVersion& gv) {
        return std::pair(-priority[gv.group], gv.group);
    });
}

// The legacy group is "".
GroupVersions group_versions(Worker& server) {
    auto& definitions = server.definitions();
    GroupVersions out;
    std::map<std::pair<std::string_view, std::string_view>, std::ptrdiff_t> places;
    const auto add = [&](const api::ResourceInfo* r) {
        const auto [place, is_new] = places.try_emplace({r->group, r->version}, std::ssize(out));
        if (is_new) out.push_back({r->group, r->version, {}, nullptr});
        const auto it = out.begin() + place->second;
        // A built-in version hides the CRDs in it.
        if (r->custom == nullptr || it->resources.empty() || it->resources[0]->custom != nullptr)
            it->resources.push_back(r);
    };
    for (const api::ResourceInfo& r : api::served_resources())
        add(&r);
    for (const auto* r : definitions.all())
        add(r);
    // One definition may have versions that another of its group has not: the group stays together,
    // its preferred version first.
    std::stable_sort(out.begin(), out.end(), [](const auto& a, const auto& b) {
        if (a.group != b.group) return a.group < b.group;
        return api::is_preferred_version(a.version, b.version);
    });
    add_remote(server.api_services(), &out);
    sort_groups(server.api_services(), &out);
    return out;
}

template <class List>
json::array strings(const List& list) {
    json::array out;
    for (const auto& item : list)
        out.emplace_back(json::string_view(item.data(), item.size()));
    return out;
}

json::array verbs_of(const api::ResourceInfo& r) {
    if (r.custom != nullptr && api::has_condition(r.custom->definition(), "Terminating"))
        return {"delete", "deletecollection", "get", "list", "watch"};
    return strings(r.verbs);
}

json::object api_resource(const api::ResourceInfo& r) {
    json::object out{{"name", r.plural},
                     {"singularName", r.singular},
                     {"namespaced", r.namespaced},
                     {"kind", r.kind}};
    out["verbs"] = verbs_of(r);
    if (!r.short_names.empty()) out["shortNames"] = strings(r.short_names);
    if (!r.categories.empty()) out["categories"] = strings(r.categories);
    if (const auto hash = api::storage_version_of(r).hash; !hash.empty())
        out["storageVersionHash"] = hash;
    return out;
}

json::object resource_list(const GroupVersion& gv) {
    json::array resources;
    for (const auto* r : gv.resources) {
        resources.push_back(api_resource(*r));
        for (const auto& s : r->subresources) {
            json::object out{{"name", std::string(r->plural) + "/" + std::string(s.name)},
                             {"singularName", ""},
                             {"namespaced", r->namespaced},
                             {"kind", s.kind}};
            out["verbs"] = strings(s.verbs);
            if (const auto slash = s.group_version.find('/'); slash != std::string_view::npos) {
                out["group"] = s.group_version.substr(0, slash);
                out["version"] = s.group_version.substr(slash + 1);
            }
            resources.push_back(std::move(out));
        }
    }
    const std::string name = gv.group.empty()
                                 ? std::string(gv.version)
                                 : std::string(gv.group) + "/" + std::string(gv.version);
    return {{"kind", "APIResourceList"},
            {"apiVersion", "v1"},
            {"groupVersion", name},
            {"resources", std::move(resources)}};
}

json::object group_object(const GroupVersions& all, std::string_view group) {
    json::array versions;
    json::value preferred;
    for (const auto& gv : all) {
        if (gv.group != group) continue;
        json::object version{{"groupVersion", std::string(group) + "/" + std::string(gv.version)},
                             {"version", gv.version}};
        if (versions.empty()) preferred = version;
        versions.push_back(std::move(version));
    }
    return {{"name", group},
            {"versions", std::move(versions)},
            {"preferredVersion", std::move(preferred)}};
}

json::object aggregated_resource(const api::ResourceInfo& r) {
    json::object out{{"resource", r.plural},
                     {"responseKind", api::openapi::gvk(r.api_version(), r.kind)},
                     {"scope", r.namespaced ? "Namespaced" : "Cluster"},
                     {"singularResource", r.singular},
                     {"verbs", verbs_of(r)}};
    if (!r.short_names.empty()) out["shortNames"] = strings(r.short_names);
    if (!r.categories.empty()) out["categories"] = strings(r.categories);
    json::array subresources;
    for (const auto& s : r.subresources)
        subresources.push_back(json::object{
            {"subresource", s.name},
            {"responseKind",
             api::openapi::gvk(
                 s.group_version.empty() ? std::string_view(r.api_version()) : s.group_version,
                 s.kind)},
            {"verbs", strings(s.verbs)}});
    if (!subresources.empty()) out["subresources"] = std::move(subresources);
    return out;
}

// `legacy`: the core group alone, or all others.
json::object aggregated(const GroupVersions& all, bool legacy) {
    std::map<std::string_view, std::size_t> at;
    json::array groups;
    for (const auto& gv : all) {
        if (gv.group.empty() != legacy) continue;
        auto [it, added] = at.emplace(gv.group, groups.size());
        if (added)
            groups.push_back(json::object{
                {"metadata",
                 json::object{{"name", gv.group}, {"creationTimestamp", nullptr}}},
                {"versions", json::array{}}});
        json::array resources;
        if (gv.remote != nullptr) resources = gv.remote->resources;
        for (const auto* r : gv.resources)
            resources.push_back(aggregated_resource(*r));
        const bool is_current = gv.remote == nullptr || gv.remote->is_current;
        json::object version{{"version", gv.version}};
        if (!resources.empty()) version["resources"] = std::move(resources);
        version["freshness"] = is_current ? "Current" : "Stale";
        groups[it->second].as_object()["versions"].as_array().push_back(std::move(version));
    }
    return {{"kind", "APIGroupDiscoveryList"},
            {"apiVersion", "apidiscovery.k8s.io/v2"},
            {"metadata", json::object{}},
            {"items", std::move(groups)}};
}

const GroupVersion* find_group_version(const GroupVersions& all, std::string_view group,
                                       std::string_view version) {
    for (const auto& gv : all)
        if (gv.group == group && gv.version == version) return &gv;
    return nullptr;
}

// With the documents that other servers have.
std::string openapi_index(Worker& server) {
    std::string own = api::openapi_v3_index(server.definitions().all());
    const auto& remote = server.api_services().versions();
    if (remote.empty()) return own;
    json::value index = api::parse_server_json(own).value();
    auto& paths = index.at("paths").as_object();
    for (const auto& v : remote)
        if (!v.discovery->openapi.empty())
            paths["apis/" + v.group + "/" + v.version] =
                json::object{{"serverRelativeURL", v.discovery->openapi}};
    return json::serialize(index);
}

api::OpenApiSources openapi_sources(Worker& server) {
    api::OpenApiSources out;
    // The versions of a CRD are adjacent.
    for (const auto* resource : server.definitions().all())
        if (const auto& crd = resource->custom->shared_definition();
            out.crds.empty() || out.crds.back() != crd)
            out.crds.push_back(crd);
    for (const auto& remote : server.api_services().versions())
        out.aggregated.emplace_back(remote.discovery, &remote.discovery->openapi_v2);
    return out;
}

// False when there is no such document.
base::Task<bool> serve_openapi(Worker& server, std::shared_ptr<RequestContext> context,
                               std::string path) {
    if (path == "/openapi/v3") {
        server.documents().respond(*context, path, [&] { return openapi_index(server); });
        co_return true;
    }
    constexpr std::string_view kV3 = "/openapi/v3/";
    auto format = api::OpenApiFormat::kV2Json;
    std::string_view content_type = "application/json";
    std::string name;
    if (path.starts_with(kV3)) {
        format = api::OpenApiFormat::kV3Json;
        name = path.substr(kV3.size());
    } else if (path != "/openapi/v2") {
        co_return false;
    } else if (context->exchange->header("accept").find("com.github.proto-openapi.spec.v2") !=
               std::string_view::npos) {
        format = api::OpenApiFormat::kV2Protobuf;
        // Clients accept "v2@v1.0", but '@' is not allowed in a content type.
        content_type = "application/com.github.proto-openapi.spec.v2.v1.0+protobuf";
    }
    api::OpenApiSources sources = openapi_sources(server);
    CO_TRY(const auto document,
           co_await server.openapi().get(format, std::move(name), std::move(sources)));
    if (document) respond_document(*context, document->text, document->crc32c, content_type);
    co_return document.has_value();
}

// A path of discovery in the old form; empty when it is none.
json::object legacy_document(std::string_view path, const GroupVersions& all,
                             const Worker& server) {
    if (path == "/api")
        return {{"kind", "APIVersions"},
                {"versions", json::array{"v1"}},
                {"serverAddressByClientCIDRs",
                 json::array{json::object{
                     {"clientCIDR", "0.0.0.0/0"},
                     {"serverAddress", server.options().advertise_address + ":" +
                                           std::to_string(server.options().advertise_port)}}}}};
    if (path == "/api/v1") return resource_list(*find_group_version(all, "", "v1"));
    if (path == "/apis") {
        json::array groups;
        std::string_view last;
        for (const auto& gv : all) {
            if (gv.group.empty() || gv.group == last) continue;
            groups.push_back(group_object(all, gv.group));
            last = gv.group;
        }
        return {{"kind", "APIGroupList"}, {"apiVersion", "v1"}, {"groups", std::move(groups)}};
    }
    if (!path.starts_with("/apis/")) return {};
    path.remove_prefix(6);
    const auto slash = path.find('/');
    const auto group = path.substr(0, slash);
    if (slash != std::string_view::npos) {
        const auto* gv = find_group_version(all, group, path.substr(slash + 1));
        return gv == nullptr ? json::object() : resource_list(*gv);
    }
    json::object found = group_object(all, group);
    if (found["versions"].as_array().empty()) return {};
    found["kind"] = "APIGroup";
    found["apiVersion"] = "v1";
    return found;
}

}  // namespace

base::Task<bool> serve_discovery(Worker& server, std::shared_ptr<RequestContext> context) {
    std::string path = context->info.path;
    if (path.size() > 1 && path.ends_with('/')) path.pop_back();
    if (path.starts_with("/apis") || path.starts_with("/openapi"))
        CO_TRY_VOID(check_extensions_known(server.caches()));
    constexpr std::string_view kOpenapi = "/openapi/v3";
    if (path.starts_with(kOpenapi))
        if (auto other = server.api_services().find(path.substr(kOpenapi.size()))) {
            std::string target(context->exchange->target());
            CO_TRY_VOID(co_await server.api_services().pass_on(context, std::move(other),
                                                               std::move(target)));
            co_return true;
        }
    if (path.starts_with("/openapi/")) co_return co_await serve_openapi(server, context, path);
    if ((path == "/api" || path == "/apis") && context->accepted.as == "APIGroupDiscoveryList") {
        auto make = [&] {
            return json::serialize(aggregated(group_versions(server), path == "/api"));
        };
        server.documents().respond(*context, path, make, context->accepted.content_type());
        co_return true;
    }
    const GroupVersions all = group_versions(server);
    if (path == "/") {
        json::array paths{"/api",     "/api/v1",     "/apis",       "/healthz", "/livez",
                          "/metrics", "/openapi/v2", "/openapi/v3", "/readyz",  "/version"};
        std::string_view last;
        for (const auto& gv : all) {
            if (gv.group.empty()) continue;
            const std::string group = "/apis/" + std::string(gv.group);
            if (std::exchange(last, gv.group) != gv.group) paths.emplace_back(group);
            paths.emplace_back(group + "/" + std::string(gv.version));
        }
        json::object index{{"paths", std::move(paths)}};
        respond_json(*context, 200, json::serialize(index));
        co_return true;
    }
    json::object found = legacy_document(path, all, server);
    if (found.empty()) co_return false;
    CO_TRY_VOID(negotiate(context->exchange->header("accept")));
    if (context->accepted.format == Format::kYaml)
        respond_json(*context, 200, api::to_yaml(found), context->accepted.content_type());
    else
        respond_json(*context, 200, json::serialize(found));
    co_return true;
}

}  // namespace apiserver
