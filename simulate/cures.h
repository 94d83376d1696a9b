#pragma once
// The smallest change that should remove a cause, as the steps of a scenario. Pure.

#include "simulate/model/autoscaling.h"
#include "simulate/model/groups.h"

namespace simulate {

struct Cure {
    // The steps that change objects, as kubectl commands for a POSIX shell.
    json::array commands() const;

    std::string text;
    json::array steps;         // empty if the change cannot be simulated, or is not safe
    bool is_safe = true;       // otherwise, a patch would lose data, cause an outage or be reverted
    std::string manager;       // the custom resource, Helm release or platform behind the workload
    bool is_needless = false;  // the other cures remove its cause too
};

Cure needless_cure();

using NodesNeeded = std::map<std::pair<std::string, std::string>, std::size_t>;  // by pool and zone

// The cluster before the trials, and what they have shown.
struct CureContext {
    const Mirror& mirror;
    const Dump& dump;
    const std::vector<PodGroup>& groups;
    const NodesNeeded& nodes_needed;
    const Autoscaling& autoscaling;
};

Cure cure_for(const Finding& finding, const CureContext& context);

}  // namespace simulate
