#pragma once
// `coxctl config` and `coxctl restart --all`. Blocking; main thread.

#include <string>

#include "hosts/lifecycle/master_host.h"

namespace tools {

struct RolloutOptions {
    std::string file;                     // the new specification; empty: the current one
    std::optional<api::Release> release;  // raises the Kubernetes version, which `file` cannot
    bool resets_overrides = false;
    bool restarts_all = false;  // also the nodes whose configuration does not change
    bool dry_run = false;
    base::Millis timeout{120'000};  // for each node to become healthy
};

// From the datastore. Without a quorum, it says so and prints this node's copy.
base::Status print_spec(const MasterHost& host, bool as_json);

// Prints what `options` would change, and each node's overrides.
base::Status print_spec_diff(const MasterHost& host, const RolloutOptions& options, bool as_json);

// Has every node check its new config.yaml, and then restarts them one at a time, the leader last.
// Each must become ready without adding an error to `coxctl doctor`. Otherwise, all return to their
// previous files. The specification is stored last, so a repeated call continues an interrupted
// one.
base::Status roll_out(const MasterHost& host, const RolloutOptions& options);

}  // namespace tools
