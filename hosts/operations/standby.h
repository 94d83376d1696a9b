#pragma once
// A standby: a host that follows the store without a vote, and serves nobody until it is promoted.
// Blocking; main thread.

#include <optional>
#include <string>

#include "hosts/node/master_host.h"

namespace tools {

// How far it is behind the cluster.
struct Lag {
    // The members that it followed belong to a new cluster, made by recover or restore.
    bool is_orphaned = false;
    std::int64_t revision = 0;          // that it has
    std::optional<std::int64_t> ahead;  // revisions that the cluster has more; none: no answer
    // Since when it has what the cluster had then. None: for longer than was waited.
    std::optional<base::Millis> delay;
};
// Waits up to `patience` for what the cluster has now.
base::Result<Lag> measure_lag(const MasterHost& host, base::Millis patience);

// Until it has once had what the cluster had when this was called; longer than `patience` is no
// error, as long as it gets there.
base::Status wait_until_it_follows(const MasterHost& host, base::Millis patience);

}  // namespace tools
