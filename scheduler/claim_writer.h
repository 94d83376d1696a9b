#pragma once
// What the scheduler writes about ResourceClaims. Used on the client's loop.

#include <memory>

#include "api/client/client.h"
#include "scheduler/cluster.h"
#include "scheduler/devices/pod_claims.h"

namespace scheduler {

class ClaimWriter {
  public:
    // `cluster` learns of each write before its watch does.
    ClaimWriter(std::shared_ptr<api::Client> client, Cluster* cluster)
        : client_(std::move(client)), cluster_(cluster) {}

    // The claim gets its devices, if it has none yet, and is kept for the pod. A claim for extended
    // resources is created first, and recorded in the pod's status last.
    base::Task<void> reserve(PodPtr pod, DeviceGrant grant);
    // Takes that back.
    base::Task<void> release(PodPtr pod, DeviceGrant grant);
    // Its devices are for others. Nothing when somebody else has changed it.
    base::Task<void> free(api::Ptr<devices::ResourceClaim> claim);
    // Deletes the claim for the pod's extended resources, unless the pod is bound.
    base::Task<void> discard(PodPtr pod, std::string claim_name);

  private:
    using ClaimPtr = api::Ptr<devices::ResourceClaim>;
    base::Task<void> write_reservation(PodPtr pod, ClaimPtr claim, DeviceGrant grant);
    base::Task<void> create_reserved(PodPtr pod, DeviceGrant grant);
    base::Task<void> reserve_existing(PodPtr pod, DeviceGrant grant);
    // Sets status.extendedResourceClaimStatus, or removes it if `grant` is nullopt.
    base::Task<void> record(PodPtr pod, std::optional<DeviceGrant> grant);
    base::Task<ClaimPtr> protect(ClaimPtr claim);
    base::Task<void> write_status(std::shared_ptr<devices::ResourceClaim> claim);
    // Only these are updated in the cache, so that a late response cannot revive a deleted claim.
    bool is_cached(const devices::ResourceClaim& claim) const;

    std::shared_ptr<api::Client> client_;
    Cluster* cluster_;
};

}  // namespace scheduler
