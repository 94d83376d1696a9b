#pragma once
// `coxctl upgrade`. The server cannot replace its own programs, so the operator supplies the shell
// commands that do, such as ssh with apt. Each runs on this host with NODE_NAME and NODE_ADDRESS
// set, and must install a release on that node and restart it. Blocking; main thread.

#include <string>

#include "hosts/engine/rolling_change.h"

namespace tools {

struct UpgradeOptions : RollingOptions {
    std::string kubernetes;  // for upgrade_kubernetes(), instead of the next three
    std::string version;     // that `install` installs
    std::string install;
    std::string rollback;  // empty: stop at a failure
};

// Saves a snapshot, and upgrades the members that run another version: one at a time, the leader
// last, as a RollingChange. After a failure, it rolls back those that this call began.
base::Status upgrade_cluster(const MasterHost& host, const UpgradeOptions& options);

// Saves the data from before an upgrade on this host, and prints the path.
base::Status save_upgrade_snapshot(const MasterHost& host);

}  // namespace tools
