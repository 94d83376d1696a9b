#pragma once
// The ResourceClaims that a pod uses. Pure.

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "scheduler/devices/inventory.h"
#include "scheduler/objects.h"
#include "scheduler/pod_info.h"

namespace scheduler {

struct DeviceClaims {
    std::vector<api::Ptr<devices::ResourceClaim>> claims;
    std::string missing;         // why they are not all there; "": they are
    bool is_being_made = false;  // what is missing comes by itself
};
DeviceClaims device_claims_of(const api::core::Pod& pod, const Objects& objects);

bool is_reserved_for(const devices::ResourceClaim& claim, const api::core::Pod& pod);

// A claim that a pod takes with it to its node.
struct DeviceGrant {
    api::Ptr<devices::ResourceClaim> claim;
    std::optional<devices::AllocationResult> allocation;  // none: it has one already
    std::chrono::milliseconds binding_timeout{0};         // from the allocationTimestamp
    // Set if the claim backs the pod's extended resources. It is then still to be created.
    std::optional<api::core::PodExtendedResourceClaimStatus> extended;
};

bool has_binding_conditions(const devices::AllocationResult& allocation);
// Whether the drivers report all binding conditions of the claim's devices as True. Unavailable if
// they report a failure condition.
base::Result<bool> is_ready_to_bind(const devices::ResourceClaim& claim);

}  // namespace scheduler
