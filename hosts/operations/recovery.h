#pragma once
// Disaster recovery: each function makes this host the first control-plane node of a new cluster,
// starts it, and prints the join command for the others. The new cluster has a new ID and a higher
// revision, and replaces the old one (hosts/node/lineage.h). If the data cannot be created, the
// host is left as it was. Blocking; main thread.

#include <string>

#include "hosts/node/master_host.h"
#include "kvstore/backup/salvage.h"

namespace tools {

struct RecoveryOptions {
    HostOptions host;
    bool force = false;       // although the old cluster has quorum, or the snapshot is of a drill
    std::string file;         // restore: the snapshot
    std::string cluster_key;  // restore: the path of cluster.key, or its contents
    bool is_drill = false;    // restore: the new cluster is an inert copy
    bool is_worker = false;   // restore: this host runs pods too, unless it is a drill
    int masters = 3;          // planned number of control-plane nodes
    bool dry_run = false;     // only check, and print the steps
};

// From this node's own data. FailedPrecondition while the old cluster has quorum.
base::Status recover(const RecoveryOptions& flags);
// The same for a standby. FailedPrecondition if this host is not one, or has never been in sync.
base::Status promote(const RecoveryOptions& flags);
// From a snapshot, on a host that has no node. Beside a cluster that still serves, it is a drill.
base::Status restore(const RecoveryOptions& flags);
// FailedPrecondition if the snapshot was taken of a drill, and `family` is not that drill's.
base::Status check_not_of_drill(const RecoveryOptions& flags, const std::string& family);

// Only creates the data directory, for a cluster of this host alone.
base::Status restore_data(const MasterHost& host, const std::string& snapshot);

// Saves a stopped member's data as the snapshot NAME-TIME.db in the state directory.
base::Result<kvstore::Salvaged> salvage_data(const MasterHost& host, const std::string& name);
// Where to save the data now, before `change` replaces it or puts it at risk.
std::string safety_snapshot_path(const MasterHost& host, std::string_view change);
// Decodes RecoveryOptions::cluster_key.
base::Result<std::string> given_key(std::string text);

}  // namespace tools
