#pragma once
// `coxctl config`, `coxctl rollout` and `coxctl restart --all`. Blocking; main thread.

#include "hosts/engine/rolling_change.h"

namespace tools {

struct RolloutOptions : RollingOptions {
    std::string file;                     // the new specification; empty: the current one
    std::string text;                     // of that file; the functions below read it
    std::optional<api::Release> release;  // raises the Kubernetes version, which `file` cannot
    bool resets_overrides = false;
    bool restarts_all = false;  // also the nodes whose configuration does not change
};

// From the datastore. Without a quorum, it says so and prints this node's copy.
base::Status print_spec(const MasterHost& host, bool as_json);
// Prints what `options` would change, its hazards, and each node's overrides.
base::Status print_spec_diff(const MasterHost& host, const RolloutOptions& options, bool as_json);
// Has every node that is up check its new config.yaml, records the rollout, and restarts them one
// at a time. If one does not become healthy, all return to the committed specification. Otherwise,
// it commits the new one. It replaces an interrupted rollout.
base::Status roll_out(const MasterHost& host, const RolloutOptions& options);

}  // namespace tools
