#include "hosts/local/temporary_cluster.h"

#include <fmt/format.h>

#include <csignal>
#include <filesystem>

namespace tools {
namespace {

base::Result<Cluster> create_or_clone(const TemporaryClusterOptions& options,
                                      const std::string& directory) {
    if (!options.original.empty()) {
        TRY(const Cluster original, Cluster::open_even_if_moved(options.original));
        TRY_VOID(original.copy_to(directory));
        TRY(Cluster clone, Cluster::open_even_if_moved(directory));
        TRY_VOID(clone.relocate(options.cluster.base_port));
        return clone;
    }
    ClusterOptions fresh = options.cluster;
    fresh.directory = directory;
    // All clusters would compete for these fixed ports.
    fresh.extra_flags.insert(fresh.extra_flags.begin(),
                             {"controllers-secure-port: 0", "scheduler-secure-port: 0"});
    return Cluster::create(fresh);
}

}  // namespace

base::Result<TemporaryCluster> TemporaryCluster::start(const TemporaryClusterOptions& options) {
    TRY(auto directory, OwnedDirectory::make());
    const std::filesystem::path path = directory->path();
    // On a full disk, the members would never be ready, and could not even log why.
    std::error_code ec;
    if (const auto free = std::filesystem::space(path, ec).available >> 20;
        free < options.needed_mib)
        return base::Error(
            base::Code::kResourceExhausted,
            fmt::format("TMPDIR: {} has {} MiB of free space, but a temporary cluster needs {} MiB",
                        path.parent_path().string(), free, options.needed_mib));
    TRY(Cluster cluster, create_or_clone(options, path));
    cluster.end_with_this_process(SIGKILL);
    cluster.ignore_environment();
    const base::Status started = cluster.start(options.timeout);
    if (!started && options.keeps_failed) directory->keep();
    TRY_VOID(started);
    return TemporaryCluster{std::move(directory), std::move(cluster)};
}

}  // namespace tools
