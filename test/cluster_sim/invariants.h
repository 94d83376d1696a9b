#pragma once
// What must hold at every revision, and once the cluster has settled. The checks share no decision
// code with the controllers. docs/internals/cluster-simulator.md states each rule.

#include <functional>

#include "test/cluster_sim/agents.h"
#include "test/cluster_sim/faults.h"

namespace cluster_sim {

// Sees each change after the state has taken it, and calls violated().
using Invariant = std::function<void(const Change&)>;

// The arguments outlive the results.
std::vector<Invariant> data_invariants(const State& state, const Faults& faults,
                                       const Agents& agents);
std::vector<Invariant> workload_invariants(const State& state, const Faults& faults);

// Whether the object is in a cycle of owners in foreground deletion that block each other.
bool is_in_deletion_cycle(const State& state, const api::Message& object);

struct Unsettled {
    std::string rule;
    std::string detail;
};
// The first thing that the control plane has yet to do, given that all kubelets are up.
std::optional<Unsettled> find_unsettled(const State& state, const Faults& faults);

}  // namespace cluster_sim
