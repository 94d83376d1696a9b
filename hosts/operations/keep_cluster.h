#pragma once
// `coxctl recover --keep-this-cluster`: chooses between two clusters that both keep running
// (hosts/node/rivals.h). Blocking; main thread.

#include "hosts/node/master_host.h"

namespace tools {

// Seals an epoch that stops each rival that this host's member knows of, and delivers it. It needs
// this cluster's quorum. FailedPrecondition if there is no rival, or if one rejects the epoch.
base::Status keep_this_cluster(const MasterHost& host, bool dry_run);

}  // namespace tools
