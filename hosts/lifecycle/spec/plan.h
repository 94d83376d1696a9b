#pragma once
// What a change of the specification means for each node. Blocking.

#include <boost/json/value.hpp>

#include "hosts/lifecycle/agent/node_call.h"
#include "hosts/lifecycle/spec/rollout.h"

namespace tools {

struct NodePlan {
    ClusterNode node;
    std::string before;  // its config.yaml
    std::string after;
    Spec specified;  // the new specification, resolved for it
    // Also true if it does not run `before`, or that is still on trial.
    bool needs_restart = false;
    bool changes_encryption = false;
    bool overrides_encryption = false;
    bool is_on_trial = false;
};

struct RolloutPlan {
    Spec from;
    Spec to;
    std::vector<NodePlan> nodes;
};

// Needs a quorum, and every member. InvalidArgument for a change that cannot be undone safely.
base::Result<RolloutPlan> plan_rollout(const MasterHost& host, const RolloutOptions& options);

base::Status print_plan(const RolloutPlan& plan, bool as_json);

}  // namespace tools
