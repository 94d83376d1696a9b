#pragma once
// A local cluster that does not outlive this process, even after SIGKILL. Blocking; main thread.

#include "hosts/local/cluster.h"
#include "hosts/local/owned.h"

namespace tools {

struct TemporaryClusterOptions {
    ClusterOptions cluster;  // its directory is ignored
    std::string original;    // the directory of a cluster to clone instead, or ""
    // With less free space, the start fails with ResourceExhausted. The default allows for load.
    std::uintmax_t needed_mib = 256;
    base::Millis timeout{60'000};  // as for Cluster::start()
    bool keeps_failed = false;     // the directory stays if the cluster does not become ready
};

// Destroying it kills the cluster and removes its directory.
struct TemporaryCluster {
    // Creates or clones it below TMPDIR, starts it, and waits until all its processes are ready.
    // This process must have one thread.
    static base::Result<TemporaryCluster> start(const TemporaryClusterOptions& options);

    std::unique_ptr<OwnedDirectory> directory;
    Cluster cluster;
};

}  // namespace tools
