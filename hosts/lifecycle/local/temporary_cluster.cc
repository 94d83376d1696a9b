#include "hosts/lifecycle/local/temporary_cluster.h"

#include <fmt/format.h>

#include <csignal>
#include <filesystem>

namespace tools {

base::Result<TemporaryCluster> TemporaryCluster::start(ClusterOptions options) {
    constexpr base::Millis kStartTimeout{60'000};
    constexpr std::uintmax_t kNeededMib = 256;
    TRY(auto directory, OwnedDirectory::make());
    options.directory = directory->path();
    // On a full disk, the members would never be ready, and could not even log why.
    std::error_code ec;
    if (const auto free = std::filesystem::space(options.directory, ec).available >> 20;
        free < kNeededMib)
        return base::Error(
            base::Code::kResourceExhausted,
            fmt::format("TMPDIR: {} has {} MiB of free space, but a temporary cluster needs {} MiB",
                        std::filesystem::path(options.directory).parent_path().string(), free,
                        kNeededMib));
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
