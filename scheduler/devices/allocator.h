#pragma once
// Allocator: finds devices for all claims of a pod on one node: the first that fit, in the order of
// pools, slices and devices, as upstream's. Pure.

#include <vector>

#include "scheduler/devices/requests.h"

namespace scheduler {

// What was chosen for a claim.
struct Chosen {
    const Wish* wish = nullptr;
    const Offer* offer = nullptr;
};

class Allocator {
  public:
    // Both outlive it.
    Allocator(const std::vector<WantedClaim>& claims, const Inventory& inventory)
        : claims_(claims), inventory_(inventory), pools_(inventory.pools()) {}

    // Of each claim, in their order. NotFound says why there is none on this node;
    // InvalidArgument, that a selector failed on a device that the search reached.
    // Subtracts the work done, in CEL cost units, from `*budget`, and gives up once that is
    // negative.
    base::Result<std::vector<devices::AllocationResult>> allocate(const api::core::Node& node,
                                                                  std::int64_t* budget) const;

  private:
    const std::vector<WantedClaim>& claims_;
    const Inventory& inventory_;
    std::shared_ptr<const DevicePools> pools_;
};

// What the claim's status says of them. The shareID of a shared device is present but empty.
devices::AllocationResult result_of(const WantedClaim& claim, const std::vector<Chosen>& chosen,
                                    const std::string& node);

}  // namespace scheduler
