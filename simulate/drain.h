#pragma once
// Drains a node through the Eviction API, as `kubectl drain --force --ignore-daemonsets` does.

#include "simulate/world.h"

namespace simulate {

struct DrainLimits {
    base::Millis timeout{0};   // in all; 0: none
    base::Millis patience{0};  // while no pod leaves; 0: none
    std::string protect;       // as in DrainAction
};

// What a drain is waiting for.
struct DrainBlock {
    std::string why;
    std::vector<PodPtr> rejected;     // or stuck in termination
    std::set<PodPtr> protected_pods;  // among those
};

base::Task<api::ObjectPtr> set_cordon(World* world, const std::string& node, bool cordoned);

// Cordons the node, and returns whether its pods have left within the limits. `block` is updated
// meanwhile.
base::Task<bool> drain_node(World* world, std::string node, DrainLimits limits, DrainBlock* block);

}  // namespace simulate
