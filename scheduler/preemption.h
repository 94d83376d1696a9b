#pragma once
// What plugins offer when no node will do: pods that could go. Pure.

#include <string>
#include <vector>

#include "scheduler/devices/pod_claims.h"
#include "scheduler/plugin.h"

namespace scheduler {

class Filtering;
struct RefusedNode;

// Pods without which there would be room on a node.
struct Victims {
    std::string node;
    std::vector<PodInfoPtr> pods;  // at least one; the most important first
    int broken_budgets = 0;
};
// The one of them that costs least; null when there is none.
const Victims* least_of(const std::vector<Victims>& all);

struct Preemption {
    std::string node;  // "": there is no way
    std::vector<PodInfoPtr> victims;
    std::vector<Victims> candidates;  // that one was chosen from
    std::string message;              // why there is none
    // The filters that reject a node even without its lower-priority pods.
    std::set<const Plugin*> refused_by;
    bool keeps_nomination = false;    // a former one is under way
    // Allocated where the pod cannot go, though nobody uses it: to be freed.
    api::Ptr<devices::ResourceClaim> unused_claim;
};

// Asked when no node will do.
class PostFilterPlugin : public virtual Plugin {
  public:
    virtual Preemption post_filter(Filtering* filtering, const std::vector<RefusedNode>& refused,
                                   base::Random* random) const = 0;
};

}  // namespace scheduler
