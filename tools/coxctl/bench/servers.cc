#include "tools/coxctl/bench/servers.h"

#include <fmt/format.h>
#include <linux/magic.h>
#include <sys/vfs.h>

#include <algorithm>
#include <array>
#include <filesystem>

#include "hosts/system/progress.h"
#include "tools/coxctl/commands.h"
#include "tools/coxctl/store_client.h"

namespace tools::bench {
namespace {

constexpr int kPodsPerNode = 100;

bool is_aimed() {
    return std::ranges::any_of(std::array{"--cluster", "--endpoints", "--host-dir", "--kubeconfig"},
                               has_flag);
}

}  // namespace

base::Status Servers::connect(std::vector<std::string>* notes) {
    TRY_VOID(check_flags());
    if (!flags_.versus.empty()) {
        TRY(subjects_.emplace_back(), in_context(connect_versus(), "--versus"));
    }
    // A variable may have been exported for daily work on a production cluster.
    if (!is_aimed()) TRY_VOID(start_temporary(notes));
    TRY(auto first, connect_first());
    subjects_.insert(subjects_.begin(), std::move(first));
    return {};
}

base::Status Servers::check_flags() const {
    if (first_.starts_pods() && (is_aimed() || !flags_.versus.empty()))
        return base::invalid_argument(
            "pods runs only on a temporary cluster, because real nodes would start its pods");
    if (first_.starts_pods() && first_.operations > std::int64_t{flags_.nodes} * kPodsPerNode)
        return base::invalid_argument(fmt::format("{} pods do not fit on {} nodes; raise --nodes",
                                                  first_.operations, flags_.nodes));
    if (!first_.starts_pods() && has_flag("--nodes"))
        return base::invalid_argument("--nodes is for the workload pods");
    for (const char* flag : {"--user", "--cacert", "--cert", "--key-file"})
        if (has_flag(flag) && !is_aimed())
            return base::invalid_argument(fmt::format(
                "{} needs --endpoints; without it, a temporary cluster is measured", flag));
    if (first_.is_kubernetes && (has_flag("--endpoints") || has_flag("--host-dir")))
        return base::invalid_argument("the workloads of the API take --kubeconfig or --cluster");
    if (!first_.is_kubernetes && has_flag("--kubeconfig"))
        return base::invalid_argument(
            "--kubeconfig is for the workloads of the API, as in coxctl bench api");
    return {};
}

base::Result<std::unique_ptr<Subject>> Servers::connect_local(const Cluster& cluster,
                                                              const std::string& name) const {
    if (!first_.is_kubernetes) return connect_datastore(target_of(cluster), name);
    TRY(api::Kubeconfig kubeconfig, api::read_kubeconfig(cluster.kubeconfig_path()));
    // Separate API servers are not among the members' processes.
    auto processes = cluster.processes().empty() ? metrics_pages(target_of(cluster))
                                                 : std::vector<MetricsPage>();
    return connect_api({std::move(kubeconfig), timeout_, name, std::move(processes),
                        std::int64_t{flags_.nodes} * kPodsPerNode});
}

base::Result<std::unique_ptr<Subject>> Servers::connect_through(const std::string& file) const {
    TRY(api::Kubeconfig kubeconfig, api::read_user_kubeconfig(file, ""));
    return connect_api({std::move(kubeconfig), timeout_});
}

base::Result<std::unique_ptr<Subject>> Servers::connect_versus() const {
    if (flags_.versus.size() == 1 && std::filesystem::is_directory(flags_.versus[0])) {
        TRY(const Cluster cluster, Cluster::open(flags_.versus[0]));
        return connect_local(cluster, "");
    }
    if (first_.is_kubernetes) return connect_through(flags_.versus[0]);
    TRY(const Target target, make_target(flags_.versus, flags_.versus_tls, flags_.versus_user));
    return connect_datastore(target, "");
}

base::Result<std::unique_ptr<Subject>> Servers::connect_first() const {
    if (temporary_) return connect_local(temporary_->cluster, "the temporary cluster");
    if (has_flag("--kubeconfig")) return connect_through(flags_.kubeconfig);
    if (first_.is_kubernetes) {
        TRY(const Cluster cluster, open_local_cluster());
        return connect_local(cluster, "");
    }
    TRY(const Target store, target());
    return connect_datastore(store, "");
}

base::Status Servers::start_temporary(std::vector<std::string>* notes) {
    say("Starting a temporary cluster of three members.");
    // A comparison is fair only if both or neither have TLS.
    ClusterOptions options{.members = 3,
                           .insecure = !subjects_.empty() && !subjects_[0]->description().has_tls};
    if (first_.starts_pods()) {
        options.hollow_nodes = flags_.nodes;
        // The members' metrics then include the controllers and the scheduler.
        options.extra_flags = {"role-isolation: none"};
    }
    TRY(temporary_, TemporaryCluster::start({.cluster = std::move(options)}));
    struct statfs disk {};
    if (temporary_ && ::statfs(temporary_->directory->path().c_str(), &disk) == 0 &&
        disk.f_type == TMPFS_MAGIC)
        notes->emplace_back(
            "The temporary cluster's data is in memory, where fsync costs nothing. Set TMPDIR "
            "to measure a disk.");
    return {};
}

}  // namespace tools::bench
