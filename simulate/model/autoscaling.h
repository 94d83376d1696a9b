#pragma once
// What a dump shows about Karpenter and Cluster Autoscaler. Pure.

#include "simulate/model/scenario.h"

namespace simulate {

inline constexpr const char* kDoNotDisrupt = "karpenter.sh/do-not-disrupt";

// Pools are known by pool_of().
struct Autoscaling {
    static Autoscaling of(const Dump& dump);

    std::vector<NodePool> pools;       // those whose limits it shows
    std::set<std::string> unknown;     // those that may grow, up to a limit that it does not show
    std::set<std::string> protecting;  // those whose upgrade waits for pods with kDoNotDisrupt
};

}  // namespace simulate
