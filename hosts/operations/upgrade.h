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

// `coxctl upgrade --kubernetes`. The Kubernetes version is a setting of the cluster specification,
// which only this command changes. Blocking; main thread.

// Raises the version by one minor release, to `options.kubernetes`. It checks the kubelets and the
// stored objects, saves a snapshot, and rolls the setting out as roll_out() does. A repeated call
// continues an interrupted one.
base::Status upgrade_kubernetes(const MasterHost& host, const UpgradeOptions& options);
// Adds the kubelets and the stored objects that `target` does not support.
base::Status add_upgrade_hazards(const MasterHost& host, api::Release target, base::Millis timeout,
                                 std::vector<std::string>* hazards);

}  // namespace tools
