#pragma once
// What a change of the specification means for each node. Pure.

#include "hosts/node/messages.h"
#include "hosts/settings/convergence.h"

namespace tools {

struct NodeInput {
    NodeReport report;
    NodeConfig files;
};

struct PlanInput {
    StoredSpec stored;
    bool is_adopted = false;
    double database_bytes = 0;
    std::map<std::string, NodeInput> nodes;  // those that are up, by name
    std::vector<std::string> absent;         // the others

    RolloutRecord wanted;                 // without a command, the plan is only for display
    std::optional<api::Release> release;  // raises the Kubernetes version, which `wanted` cannot
    std::int64_t base_version = 0;        // that the operator's file names, if any
    std::string base_digest;              // the same
};

struct NodePlan {
    std::string before;  // its config.yaml
    std::string after;
    std::string undone;  // what replaces `after` in a rollback
    Spec committed;      // the current specification, resolved for it
    Spec specified;      // the new one
    Spec overrides;
    // Also true if it does not run `before`, or that is still on trial. Manifests need none.
    bool needs_restart = false;
    bool changes_encryption = false;
};

struct RolloutPlan {
    Spec from;
    RolloutRecord record;
    std::map<std::string, NodePlan> nodes;
    std::vector<std::string> absent;
    std::vector<std::string> hazards;
};

// Tells the specification from that of another cluster with the same version.
std::string spec_digest(const Spec& spec);
// InvalidArgument for a change that not even --force allows.
base::Result<RolloutPlan> plan_rollout(const PlanInput& in);
// The config.yaml to which a rollback takes a node that has the files `now`, and no trial.
base::Result<std::string> rolled_back(const NodePlan& plan, const NodeConfig& now);
// It has no secrets.
base::Result<std::string> plan_text(const RolloutPlan& plan, bool as_json);

}  // namespace tools
