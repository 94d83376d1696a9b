#include "apiserver/proxy/availability.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "api/codec/bounded.h"
#include "api/codec/json.h"
#include "api/conditions.h"

namespace apiserver {

namespace json = boost::json;

namespace {

using api::discovery::EndpointSlice;

// Thousands of resources. Every client's discovery repeats them.
constexpr api::Budget::Size kDiscoverySize{.elements = 100'000, .bytes = std::size_t{6} << 20};

bool has_ready(const EndpointSlice& slice, std::string_view port_name) {
    const bool ready =
        std::any_of(slice.endpoints().begin(), slice.endpoints().end(), [](const auto& endpoint) {
            return !endpoint.conditions().has_ready() || endpoint.conditions().ready();
        });
    return ready && std::any_of(slice.ports().begin(), slice.ports().end(), [&](const auto& port) {
               return port.name() == port_name && port.has_port();
           });
}

// What is said of its kind's group holds when its version is said, too.
json::object response_kind(const json::object& resource, std::string_view group,
                           std::string_view version) {
    json::object out{{"kind", api::string_member(resource, "kind")}};
    const std::string said = api::string_member(resource, "version");
    const bool is_foreign = !said.empty();
    out["group"] = is_foreign ? api::string_member(resource, "group") : group;
    out["version"] = is_foreign ? said : version;
    return out;
}

void copy_list(const json::object& from, const char* key, json::object* to) {
    if (const auto* found = from.if_contains(key); found != nullptr && found->is_array())
        (*to)[key] = *found;
}

// The known fields of a resource or subresource. A wrong type would break every client's discovery.
json::object checked_entry(const json::object& from) {
    json::object out;
    for (const char* key : {"resource", "subresource", "scope", "singularResource"})
        if (from.contains(key)) out[key] = api::string_member(from, key);
    for (const char* key : {"verbs", "shortNames", "categories"})
        copy_list(from, key, &out);
    const auto* kind = from.if_contains("responseKind");
    out["responseKind"] = response_kind(kind ? kind->as_object() : json::object(), "", "");
    if (const auto* parts = from.if_contains("subresources")) {
        auto& checked = out["subresources"].emplace_array();
        for (const auto& part : parts->as_array())
            checked.push_back(checked_entry(part.as_object()));
    }
    return out;
}

}  // namespace

std::optional<Availability> judge(const APIService& of, const api::core::Service* service,
                                  const std::vector<api::Ptr<EndpointSlice>>& slices) {
    if (!of.spec().has_service())
        return Availability{"True", "Local", "Local APIServices are always available"};
    const auto& asked = of.spec().service();
    const auto no = [](const char* reason, std::string message) {
        return Availability{"False", reason, std::move(message)};
    };
    if (service == nullptr)
        return no("ServiceNotFound", fmt::format("service/{} in \"{}\" is not present",
                                                 asked.name(), asked.namespace_()));
    if (service->spec().type() != "ClusterIP") return std::nullopt;
    const auto& ports = service->spec().ports();
    const auto port = std::find_if(ports.begin(), ports.end(),
                                   [&](const auto& p) { return p.port() == port_of(of); });
    if (port == ports.end())
        return no("ServicePortError",
                  fmt::format("service/{} in \"{}\" is not listening on port {}", asked.name(),
                              asked.namespace_(), port_of(of)));
    if (slices.empty())
        return no("EndpointsNotFound",
                  fmt::format("cannot find endpointslices for service/{} in \"{}\"", asked.name(),
                              asked.namespace_()));
    const bool served = std::any_of(slices.begin(), slices.end(), [&](const auto& slice) {
        return has_ready(*slice, port->name());
    });
    if (!served)
        return no("MissingEndpoints",
                  fmt::format("endpointslices for service/{} in \"{}\" have no addresses with port "
                              "name \"{}\"",
                              asked.name(), asked.namespace_(), port->name()));
    return std::nullopt;
}

int port_of(const APIService& service) {
    constexpr int kHttps = 443;
    const auto& asked = service.spec().service();
    return asked.has_port() ? asked.port() : kHttps;
}

bool is_available(const APIService& service) {
    return api::is_condition_true(service.status().conditions(), "Available");
}

base::Result<json::array> read_resources(std::string_view list, std::string_view group,
                                         std::string_view version) {
    json::array out;
    std::map<std::string, std::size_t, std::less<>> at;
    std::vector<json::object> subresources;
    try {
        TRY(const json::value root, api::parse_json(list, api::Budget(kDiscoverySize)));
        for (const auto& item : root.at("resources").as_array()) {
            const auto& resource = item.as_object();
            const std::string name(resource.at("name").as_string());
            if (name.find('/') != name.npos) {
                subresources.push_back(resource);
                continue;
            }
            const auto* namespaced = resource.if_contains("namespaced");
            const bool is_namespaced = namespaced != nullptr && namespaced->as_bool();
            json::object entry{{"resource", name},
                               {"responseKind", response_kind(resource, group, version)},
                               {"scope", is_namespaced ? "Namespaced" : "Cluster"},
                               {"singularResource", api::string_member(resource, "singularName")}};
            for (const char* key : {"verbs", "shortNames", "categories"})
                copy_list(resource, key, &entry);
            at[name] = out.size();
            out.push_back(std::move(entry));
        }
        for (const auto& resource : subresources) {
            const std::string name(resource.at("name").as_string());
            const auto slash = name.find('/');
            const auto parent = at.find(name.substr(0, slash));
            if (parent == at.end()) continue;
            json::object entry{{"subresource", name.substr(slash + 1)},
                               {"responseKind", response_kind(resource, group, version)}};
            copy_list(resource, "verbs", &entry);
            auto& all = out[parent->second].as_object()["subresources"];
            if (!all.is_array()) all = json::array();
            all.as_array().push_back(std::move(entry));
        }
    } catch (const std::exception& e) {
        return base::invalid_argument(std::string("not an APIResourceList: ") + e.what());
    }
    return out;
}

base::Result<json::array> read_aggregated_resources(std::string_view list, const APIService& of) {
    try {
        TRY(const json::value root, api::parse_json(list, api::Budget(kDiscoverySize)));
        for (const auto& group : root.at("items").as_array()) {
            if (group.at("metadata").at("name").as_string() != of.spec().group()) continue;
            for (const auto& version : group.at("versions").as_array()) {
                if (version.at("version").as_string() != of.spec().version()) continue;
                json::array out;
                for (const auto& resource : version.at("resources").as_array())
                    out.push_back(checked_entry(resource.as_object()));
                return out;
            }
        }
    } catch (const std::exception& e) {
        return base::invalid_argument(std::string("not an APIGroupDiscoveryList: ") + e.what());
    }
    return base::invalid_argument("the group version is not listed");
}

}  // namespace apiserver
