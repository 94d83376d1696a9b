#include "hosts/lifecycle/local/temporary_cluster.h"

#include <csignal>

namespace tools {

base::Result<TemporaryCluster> TemporaryCluster::start(ClusterOptions options) {
    constexpr base::Millis kStartTimeout{60'000};
    TRY(auto directory, OwnedDirectory::make());
    options.directory = directory->path();
    // All clusters would compete for these fixed ports.
    options.extra_flags.insert(options.extra_flags.begin(),
                               {"controllers-secure-port: 0", "scheduler-secure-port: 0"});
    TRY(Cluster cluster, Cluster::create(options));
    cluster.end_with_this_process(SIGKILL);
    for (const ClusterMember& member : cluster.members())
        TRY_VOID(cluster.start_member(member));
    TRY_VOID(cluster.wait_ready(kStartTimeout));
    TRY_VOID(cluster.start_hollow_nodes());
    TRY_VOID(cluster.wait_nodes(kStartTimeout));
    return TemporaryCluster{std::move(directory), std::move(cluster)};
}

}  // namespace tools
