#include "api/kinds/core/quota_usage.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <map>
#include <set>
#include <vector>

#include "api/pod.h"
#include "api/proto/core_v1_config.pb.h"
#include "api/proto/core_v1_persistentvolume.pb.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/proto/core_v1_service.pb.h"
#include "api/proto/resource_v1.pb.h"
#include "api/release.h"
#include "api/storage_class.h"
#include "api/util.h"
#include "base/later.h"
#include "api/kinds/core/pod_usage.h"
#include "api/kinds/core/qos_class.h"
#include "api/kinds/core/resources.h"
#include "api/kinds/core/service_addresses.h"

namespace kinds {

namespace core = api::core;
namespace dra = ::k8s::io::api::resource::v1;
using Requirement = core::ScopedResourceSelectorRequirement;

namespace {

constexpr std::string_view kClaims = "persistentvolumeclaims";
constexpr std::string_view kOfClass = ".storageclass.storage.k8s.io/";
constexpr std::string_view kDevices = ".deviceclass.resource.k8s.io/devices";

// Core resources that are counted by their names alone, too.
constexpr std::string_view kShort[] = {"configmaps", "pods",     "replicationcontrollers",
                                       "secrets",    "services", "resourcequotas",
                                       kClaims};

// --- scopes

bool is_one_of(const Requirement& r, std::initializer_list<std::string_view> values) {
    const auto named = [&](std::string_view value) {
        return !value.empty() && std::ranges::find(r.values(), value) != r.values().end();
    };
    const bool is_set =
        std::any_of(values.begin(), values.end(), [](auto value) { return !value.empty(); });
    const bool is_named = std::any_of(values.begin(), values.end(), named);
    if (r.operator_() == "In") return is_named;
    if (r.operator_() == "NotIn") return !is_named;
    return r.operator_() == "DoesNotExist" ? !is_set : is_set;
}

bool reaches_out(const core::PodSpec& spec) {
    const auto any = [](const auto& affinity) {
        const auto is_wide = [](const core::PodAffinityTerm& term) {
            return !term.namespaces().empty() || term.has_namespaceselector();
        };
        const auto& wishes = affinity.preferredduringschedulingignoredduringexecution();
        return std::ranges::any_of(affinity.requiredduringschedulingignoredduringexecution(),
                                   is_wide) ||
               std::ranges::any_of(
                   wishes, [&](const auto& wish) { return is_wide(wish.podaffinityterm()); });
    };
    return any(spec.affinity().podaffinity()) || any(spec.affinity().podantiaffinity());
}

bool is_in(const Requirement& r, const core::Pod& pod) {
    const std::string& scope = r.scopename();
    const auto& spec = pod.spec();
    if (scope == "Terminating") return spec.has_activedeadlineseconds();
    if (scope == "NotTerminating") return !spec.has_activedeadlineseconds();
    if (scope == "BestEffort") return qos_class(spec) == "BestEffort";
    if (scope == "NotBestEffort") return qos_class(spec) != "BestEffort";
    if (scope == "PriorityClass") return is_one_of(r, {spec.priorityclassname()});
    return scope == "CrossNamespacePodAffinity" && reaches_out(spec);
}

bool is_in(const Requirement& r, const core::PersistentVolumeClaim& claim) {
    return r.scopename() == "VolumeAttributesClass" &&
           is_one_of(r, {claim.spec().volumeattributesclassname(),
                         claim.status().currentvolumeattributesclassname(),
                         claim.status().modifyvolumestatus().targetvolumeattributesclassname()});
}

// --- what objects take

// A pod that has ended, or should have, takes nothing any more.
bool is_over(const core::Pod& pod, std::chrono::system_clock::time_point now) {
    const auto& m = pod.metadata();
    return api::is_terminal(pod) ||
           (m.has_deletiontimestamp() &&
            base::later(api::from_time(m.deletiontimestamp()),
                        std::chrono::seconds(m.deletiongraceperiodseconds())) < now);
}

void add_pod(const core::Pod& pod, QuotaAmounts* out) {
    (*out)["pods"] = api::Quantity::of(1);
    constexpr auto kStatus = api::ResizeStatus::kOfContainers;
    for (const auto& [resource, amount] : api::pod_requests(pod, kStatus)) {
        (*out)["requests." + resource] = amount;
        if (!is_extended_resource(resource)) (*out)[resource] = amount;
    }
    for (const auto& [resource, amount] : api::pod_limits(pod, kStatus))
        (*out)["limits." + resource] = amount;
}

void add_service(const core::ServiceSpec& spec, QuotaAmounts* out) {
    const bool balanced = spec.type() == "LoadBalancer";
    std::int64_t ports = 0;
    if (has_node_ports(spec))
        ports = spec.has_allocateloadbalancernodeports() && !spec.allocateloadbalancernodeports()
                    ? std::ranges::count_if(spec.ports(),
                                            [](const auto& port) { return port.nodeport() != 0; })
                    : spec.ports_size();
    (*out)["services.loadbalancers"] = api::Quantity::of(balanced ? 1 : 0);
    (*out)["services.nodeports"] = api::Quantity::of(ports);
}

void add_claim(const core::PersistentVolumeClaim& claim, QuotaAmounts* out) {
    api::Quantity size =
        amount_of(claim.spec().resources().requests(), "storage").value_or(api::Quantity());
    if (const auto got = amount_of(claim.status().allocatedresources(), "storage");
        got && *got > size)
        size = *got;
    (*out)["requests.storage"] = size;
    const std::string name = api::storage_class_of(claim);
    if (name.empty()) return;
    (*out)[fmt::format("{}{}requests.storage", name, kOfClass)] = size;
    (*out)[fmt::format("{}{}{}", name, kOfClass, kClaims)] = api::Quantity::of(1);
}

// The most that it may get: of alternatives the largest in each class.
void add_devices(const dra::DeviceClaim& claim, QuotaAmounts* out) {
    constexpr std::int64_t kAll = 32;  // no claim gets more
    for (const auto& request : claim.requests()) {
        std::map<std::string, std::int64_t> most;
        const auto add = [&most](const auto& wish) {
            auto& count = most[wish.deviceclassname()];
            count = std::max(count, wish.allocationmode() == "All" ? kAll : wish.count());
        };
        if (request.has_exactly()) add(request.exactly());
        std::ranges::for_each(request.firstavailable(), add);
        for (const auto& [name, count] : most)
            (*out)[name + std::string(kDevices)] += api::Quantity::of(count);
    }
}

// The pod whose extended resources the claim backs, or null. A pod has at most one such claim: the
// one in its status, or else the oldest.
api::Ptr<core::Pod> pod_backed_by(const dra::ResourceClaim& claim, const ObjectLookup& find) {
    const auto is_extended = [](const api::Message& one) {
        return api::annotation(one, "resource.kubernetes.io/extended-resource-claim") == "true";
    };
    const auto* owner = api::controller_of(claim);
    if (!is_extended(claim) || owner == nullptr || owner->name().empty()) return nullptr;
    const auto& own = claim.metadata();
    const auto pods = find(api::resource_of<core::Pod>(), own.namespace_(), owner->name());
    if (pods.empty() || api::meta_of(*pods[0]).uid() != owner->uid()) return nullptr;
    auto pod = api::as<core::Pod>(pods[0]);
    const std::string& recorded = pod->status().extendedresourceclaimstatus().resourceclaimname();
    if (recorded == own.name()) return pod;
    const auto rank = [&](const api::meta::ObjectMeta& m) {
        return std::tuple(m.name() != recorded, m.creationtimestamp().seconds(), m.name());
    };
    for (const auto& other : find(api::resource_of<dra::ResourceClaim>(), own.namespace_(), ""))
        if (is_extended(*other) && api::is_controlled_by(*other, owner->uid()) &&
            rank(api::meta_of(*other)) < rank(own))
            return nullptr;
    return pod;
}

// Adds the devices in `out` as extended resources, minus what the claim's pod is charged for.
void add_extended_resources(const dra::ResourceClaim& claim, const ObjectLookup& find,
                            std::chrono::system_clock::time_point now, QuotaAmounts* out) {
    if (!api::is_enabled("DRAExtendedResource")) return;
    QuotaAmounts extended, of_pod;
    for (const auto& [name, count] : *out) {
        if (!name.ends_with(kDevices) || name == kDevices) continue;
        const std::string class_name = name.substr(0, name.size() - kDevices.size());
        extended["requests.deviceclass.resource.kubernetes.io/" + class_name] = count;
        for (const auto& found : find(api::resource_of<dra::DeviceClass>(), "", class_name))
            if (const auto& spec = api::as<dra::DeviceClass>(*found).spec();
                spec.has_extendedresourcename())
                extended["requests." + spec.extendedresourcename()] += count;
    }
    if (const auto pod = pod_backed_by(claim, find); pod && !is_over(*pod, now))
        add_pod(*pod, &of_pod);
    for (auto& [name, count] : extended) {
        count -= of_pod[name];
        if (count.sign() > 0) (*out)[name] = count;
    }
}

std::string count_name(const api::ResourceInfo& resource) {
    return fmt::format("count/{}", resource.qualified());
}

}  // namespace

bool is_in_scope(const core::ResourceQuotaSpec& quota, const api::Message& object) {
    std::vector<Requirement> wanted(quota.scopeselector().matchexpressions().begin(),
                                    quota.scopeselector().matchexpressions().end());
    for (const auto& scope : quota.scopes()) {
        wanted.emplace_back().set_scopename(scope);
        wanted.back().set_operator_("Exists");
    }
    return std::ranges::all_of(wanted, [&](const Requirement& r) {
        if (object.GetDescriptor() == core::Pod::descriptor())
            return is_in(r, api::as<core::Pod>(object));
        return object.GetDescriptor() == core::PersistentVolumeClaim::descriptor() &&
               is_in(r, api::as<core::PersistentVolumeClaim>(object));
    });
}

QuotaAmounts all_usage(const api::ResourceInfo& resource, const api::Message& object,
                       std::chrono::system_clock::time_point now, const ObjectLookup& find) {
    QuotaAmounts out{{count_name(resource), api::Quantity::of(1)}};
    const auto* type = object.GetDescriptor();
    if (type == core::Pod::descriptor()) {
        if (!is_over(api::as<core::Pod>(object), now)) add_pod(api::as<core::Pod>(object), &out);
        return out;
    }
    if (resource.group.empty() && std::ranges::find(kShort, resource.plural) != std::end(kShort))
        out[std::string(resource.plural)] = api::Quantity::of(1);
    if (type == core::Service::descriptor())
        add_service(api::as<core::Service>(object).spec(), &out);
    if (type == core::PersistentVolumeClaim::descriptor())
        add_claim(api::as<core::PersistentVolumeClaim>(object), &out);
    if (type == dra::ResourceClaim::descriptor()) {
        const auto& claim = api::as<dra::ResourceClaim>(object);
        add_devices(claim.spec().devices(), &out);
        if (find) add_extended_resources(claim, find, now, &out);
    }
    return out;
}

QuotaAmounts quota_usage(const core::ResourceQuota& quota, const api::ResourceInfo& resource,
                         const api::Message& object, std::chrono::system_clock::time_point now,
                         const ObjectLookup& find) {
    QuotaAmounts out;
    if (!is_in_scope(quota.spec(), object)) return out;
    for (auto& [name, amount] : all_usage(resource, object, now, find))
        if (quota.spec().hard().contains(name)) out.emplace(name, amount);
    return out;
}

bool counts(std::string_view name, const api::ResourceInfo& resource) {
    if (name == count_name(resource)) return true;
    if (resource.qualified() == "resourceclaims.resource.k8s.io")
        return name.ends_with(kDevices) ||
               (name.starts_with("requests.") && name.find('/') != name.npos);
    if (name.ends_with(kDevices) || !resource.group.empty() || name.starts_with("count/"))
        return false;
    if (std::ranges::find(kShort, name) != std::end(kShort)) return name == resource.plural;
    if (name.starts_with("services.")) return resource.plural == "services";
    if (name == "requests.storage" || name.find(kOfClass) != name.npos)
        return resource.plural == kClaims;
    return resource.plural == "pods";
}

std::string left_unsaid(const core::ResourceQuota& quota, const core::PodSpec& pod) {
    constexpr std::string_view kCompute[] = {"cpu",    "limits.cpu",   "limits.memory",
                                             "memory", "requests.cpu", "requests.memory"};
    std::vector<std::string> out;
    for (const auto name : kCompute) {
        if (!quota.spec().hard().contains(std::string(name))) continue;
        const bool is_limit = name.starts_with("limits.");
        const std::string resource(name.substr(name.find('.') + 1));
        const auto says = [&](const auto& from) {
            return (is_limit ? from.limits() : from.requests()).contains(resource);
        };
        if (says(pod.resources())) continue;
        std::set<std::string_view> silent;
        for (const auto* list : {&pod.containers(), &pod.initcontainers()})
            for (const auto& container : *list)
                if (!says(container.resources())) silent.insert(container.name());
        if (!silent.empty()) out.push_back(fmt::format("{} for: {}", name, fmt::join(silent, ",")));
    }
    return fmt::format("{}", fmt::join(out, "; "));
}

}  // namespace kinds
