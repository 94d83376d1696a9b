#include "apiserver/proxy/local_api_services.h"

#include <fmt/format.h>

#include <map>

#include "api/release.h"
#include "api/status.h"
#include "api/util.h"
#include "apiserver/custom/definitions.h"
#include "apiserver/proxy/availability.h"
#include "apiserver/registry/registry.h"

namespace apiserver {
namespace {

// "onstart" for a built-in group, and "true" for a CRD.
constexpr const char* kAutomanaged = "kube-aggregator.kubernetes.io/automanaged";
constexpr int kCrdGroupPriority = 1000;
constexpr int kCrdVersionPriority = 100;

int built_in_version_priority(std::string_view group, std::string_view version) {
    if (group.empty()) return 1;
    if (group == "flowcontrol.apiserver.k8s.io" || group == "resource.k8s.io") return 21;
    return version == "v2" ? 30 : 15;
}

// By name.
std::map<std::string, APIService> wanted_api_services(const ObjectCache& crds) {
    std::map<std::string, APIService> out;
    const auto add = [&](std::string_view group, std::string_view version, bool is_crd) {
        const auto [it, is_new] = out.try_emplace(fmt::format("{}.{}", version, group));
        if (!is_new) return;
        auto* m = it->second.mutable_metadata();
        m->set_name(it->first);
        (*m->mutable_labels())[kAutomanaged] = is_crd ? "true" : "onstart";
        auto* spec = it->second.mutable_spec();
        if (!group.empty()) spec->set_group(std::string(group));
        spec->set_version(std::string(version));
        spec->set_grouppriorityminimum(is_crd ? kCrdGroupPriority : group_priority(group));
        spec->set_versionpriority(is_crd ? kCrdVersionPriority
                                         : built_in_version_priority(group, version));
    };
    for (const api::ResourceInfo& resource : api::served_resources())
        if (resource.kind != "APIService") add(resource.group, resource.version, false);
    for (const auto& [key, cached] : crds.objects()) {
        const auto crd = api::as<CustomResourceDefinition>(cached->object());
        for (const auto& version : crd->spec().versions())
            if (version.served()) add(crd->spec().group(), version.name(), true);
    }
    return out;
}

}  // namespace

int group_priority(std::string_view group) {
    static const std::map<std::string_view, int> kBuiltIn{
        {"", 18000},
        {"apiregistration.k8s.io", 20001},
        {"apps", 17800},
        {"events.k8s.io", 17750},
        {"authentication.k8s.io", 17700},
        {"authorization.k8s.io", 17600},
        {"autoscaling", 17500},
        {"batch", 17400},
        {"certificates.k8s.io", 17300},
        {"networking.k8s.io", 17200},
        {"policy", 17100},
        {"rbac.authorization.k8s.io", 17000},
        {"storage.k8s.io", 16800},
        {"admissionregistration.k8s.io", 16700},
        {"apiextensions.k8s.io", 16700},
        {"scheduling.k8s.io", 16600},
        {"coordination.k8s.io", 16500},
        {"node.k8s.io", 16300},
        {"discovery.k8s.io", 16200},
        {"resource.k8s.io", 16200},
        {"flowcontrol.apiserver.k8s.io", 16100},
        {"storagemigration.k8s.io", 15800},
    };
    return kBuiltIn.contains(group) ? kBuiltIn.at(group) : kCrdGroupPriority;
}

base::Task<void> sync_local_api_services(Registry* registry) {
    const auto& resource = api::resource_of<APIService>();
    const auto& crds = registry->caches().of(api::resource_of<CustomResourceDefinition>());
    auto missing = wanted_api_services(crds);
    std::vector<api::Ptr<APIService>> stale;
    for (const auto& [key, cached] : registry->caches().of(resource).objects()) {
        const auto service = api::as<APIService>(cached->object());
        if (missing.erase(service->metadata().name()) == 0 && !service->spec().has_service() &&
            api::label(*service, kAutomanaged) == "true" && crds.check_decodable("/"))
            stale.push_back(service);
    }
    for (const auto& entry : missing) {
        const auto made =
            co_await registry->create(resource, "", api::clone(entry.second), WriteContext::own());
        if (!made && !api::is_already_exists(made.error())) co_return made.error();
    }
    for (const auto& service : stale) {
        RemoveOptions unchanged;
        unchanged.options.resource_version = service->metadata().resourceversion();
        const auto gone = co_await registry->remove(resource, "", service->metadata().name(),
                                                    unchanged, WriteContext::own());
        if (!gone && !api::is_not_found(gone.error()) && !api::is_conflict(gone.error()))
            co_return gone.error();
    }
    co_return base::Status();
}

}  // namespace apiserver
