#pragma once
// The control plane's part of `coxctl leave`. Blocking; main thread.

#include <cstdint>
#include <functional>
#include <vector>

#include "hosts/node/host_store.h"
#include "hosts/node/master_host.h"

namespace tools {

struct LeaveOptions {
    bool dry_run = false;
    bool force = false;            // leave the membership as it is
    bool deletes_cluster = false;  // the cluster may lose its quorum
    // Runs after the checks and before the first change, also with `dry_run`.
    std::function<base::Status()> before;
};

// Removes this host's member from its cluster, and deletes its data, configuration and keys. Unless
// the other members have a quorum without it, it first saves a snapshot and cluster.key in the
// state directory, and fails if it can keep neither that snapshot nor the data directory. It always
// saves the earlier keys there.
base::Status leave_host(const MasterHost& host, const LeaveOptions& options);

// FailedPrecondition if only an arbiter would vote once the members with those IDs are removed.
base::Status check_api_remains(const Membership& members, const std::vector<std::uint64_t>& ids);

}  // namespace tools
