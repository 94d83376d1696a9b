#pragma once
// Extended resources backed by DRA. On a node that does not advertise such a resource, a pod's
// requests for it become one ResourceClaim, which the scheduler creates before binding. Pure.

#include <optional>
#include <string>
#include <vector>

#include "scheduler/devices/pod_claims.h"
#include "scheduler/node_info.h"

namespace scheduler {

// Whether devices, rather than a device plugin, provide the resource on this node.
bool is_backed_by_devices(const std::string& resource, const NodeInfo& node,
                          const Inventory& inventory);

struct DeviceCount {
    Amount all = 0;
    Amount allocated = 0;
};
// The devices that back such a resource on the node.
DeviceCount count_devices(const std::string& resource, const NodeInfo& node,
                          const Inventory& inventory);

// The claim for `resources`, each of which must have a class. It has a generateName, but no name
// and no allocation. Nullopt if no container requests any of them.
std::optional<DeviceGrant> extended_resource_claim(const api::core::Pod& pod,
                                                   const std::vector<std::string>& resources,
                                                   const Inventory& inventory);

// Whether a scheduler created the claim for the pod's extended resources.
bool is_extended_claim_of(const devices::ResourceClaim& claim, const api::core::Pod& pod);
// Such a claim of an unbound pod, left by an interrupted binding. Null if there is none.
api::Ptr<devices::ResourceClaim> leftover_claim_of(const api::core::Pod& pod,
                                                   const Objects& objects);

}  // namespace scheduler
