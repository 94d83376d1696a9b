#pragma once
// A local cluster that does not outlive this process, even after SIGKILL. Blocking; main thread.

#include "hosts/lifecycle/cluster.h"
#include "hosts/lifecycle/local/owned.h"

namespace tools {

// Destroying it kills the cluster and removes its directory.
struct TemporaryCluster {
    // Creates and starts it, and waits until its members and hollow nodes are ready. It chooses
    // the directory, below TMPDIR. The process must have one thread.
    static base::Result<TemporaryCluster> start(ClusterOptions options);

    std::unique_ptr<OwnedDirectory> directory;
    Cluster cluster;
};

}  // namespace tools
