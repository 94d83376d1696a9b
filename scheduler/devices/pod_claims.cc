#include "scheduler/devices/pod_claims.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

namespace scheduler {
namespace {

using devices::ResourceClaim;

struct Name {
    std::string name;  // "": the pod needs none
    bool is_generated = false;
};

// nullopt: it is not known yet.
std::optional<Name> name_of(const api::core::Pod& pod, const api::core::PodResourceClaim& claim) {
    if (claim.has_resourceclaimname()) return Name{claim.resourceclaimname(), false};
    for (const auto& known : pod.status().resourceclaimstatuses())
        if (known.name() == claim.name()) return Name{known.resourceclaimname(), true};
    return std::nullopt;
}

// Null unless the driver reports it as True.
const api::meta::Condition* true_condition(const ResourceClaim& claim,
                                           const devices::DeviceRequestAllocationResult& result,
                                           const std::string& type) {
    for (const auto& device : claim.status().devices())
        if (device.driver() == result.driver() && device.pool() == result.pool() &&
            device.device() == result.device() && device.shareid() == result.shareid())
            for (const auto& condition : device.conditions())
                if (condition.type() == type && condition.status() == "True") return &condition;
    return nullptr;
}

}  // namespace

DeviceClaims device_claims_of(const api::core::Pod& pod, const Objects& objects) {
    DeviceClaims out;
    std::set<std::string> seen;  // two entries may name the same claim
    for (const auto& one : pod.spec().resourceclaims()) {
        const auto of = name_of(pod, one);
        if (!of) {
            out.missing =
                fmt::format("pod \"{}\": ResourceClaim not created yet", api::key_of(pod));
            out.is_being_made = true;
            return out;
        }
        if (of->name.empty() || !seen.insert(of->name).second) continue;
        auto claim = objects.get<ResourceClaim>(api::key_of(pod.metadata().namespace_(), of->name));
        if (claim == nullptr) {
            out.missing = fmt::format("resourceclaim.resource.k8s.io \"{}\" not found", of->name);
            out.is_being_made = of->is_generated;
        } else if (api::is_deleting(*claim)) {
            out.missing = fmt::format("resourceclaim \"{}\" is being deleted", of->name);
        } else if (of->is_generated && !api::is_controlled_by(*claim, pod.metadata().uid())) {
            out.missing =
                fmt::format("ResourceClaim {} was not created for pod {} (pod is not owner)",
                            api::key_of(*claim), api::key_of(pod));
        }
        if (!out.missing.empty()) return out;
        out.claims.push_back(std::move(claim));
    }
    return out;
}

bool is_reserved_for(const ResourceClaim& claim, const api::core::Pod& pod) {
    const auto& consumers = claim.status().reservedfor();
    return std::any_of(consumers.begin(), consumers.end(), [&](const auto& consumer) {
        return consumer.uid() == pod.metadata().uid();
    });
}

bool has_binding_conditions(const devices::AllocationResult& allocation) {
    return std::ranges::any_of(allocation.devices().results(), [](const auto& result) {
        return !result.bindingconditions().empty();
    });
}

base::Result<bool> is_ready_to_bind(const ResourceClaim& claim) {
    bool is_ready = true;
    for (const auto& result : claim.status().allocation().devices().results()) {
        for (const auto& type : result.bindingfailureconditions())
            if (const auto* failure = true_condition(claim, result, type))
                return base::unavailable(
                    fmt::format("device binding failed: claim={}, reason={}, message={:?}",
                                claim.metadata().name(), failure->reason(), failure->message()));
        for (const auto& type : result.bindingconditions())
            if (true_condition(claim, result, type) == nullptr) is_ready = false;
    }
    return is_ready;
}

}  // namespace scheduler
