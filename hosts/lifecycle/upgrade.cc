#include "hosts/lifecycle/upgrade.h"

#include "hosts/lifecycle/agent/cluster_lock.h"
#include "hosts/lifecycle/doctor/health_gate.h"
#include "hosts/lifecycle/host_store.h"
#include "hosts/lifecycle/member_warning.h"
#include "hosts/lifecycle/progress.h"
#include "hosts/lifecycle/recovery.h"
#include "hosts/lifecycle/retry.h"
#include "hosts/lifecycle/shell.h"
#include "kvstore/admin/snapshots.h"

namespace tools {
namespace {

struct NodeRelease {
    ClusterNode node;
    std::string version;
};

base::Result<std::string> running_version(const MasterHost& host, const ClusterNode& node) {
    const auto metrics =
        http_get(node.client_url + "/metrics", host.tls().client(), base::Millis(5000));
    if (!metrics) return metrics.error().with_context(node.name);
    return member_version(*metrics);
}

struct Upgrade {
    const MasterHost& host;
    const UpgradeOptions& options;
    const HealthGate& gate;

    base::Status install(const NodeRelease& wanted, const std::string& command,
                         HealthGate::Scope scope) const {
        const ClusterNode& node = wanted.node;
        TRY(const auto peer, net::Endpoint::parse(node.peer_url));
        const std::string script =
            fmt::format("export NODE_NAME={} NODE_ADDRESS={}\n{}", shell_word(node.name),
                        shell_word(peer.host), command);
        // NOLINTNEXTLINE(bugprone-command-processor): it is the operator's own shell command.
        if (std::system(script.c_str()) != 0)
            return base::unavailable("the command failed for " + node.name);
        const auto deadline = std::chrono::steady_clock::now() + options.timeout;
        TRY_VOID(retry_for(options.timeout, [&]() -> base::Status {
            TRY(const std::string version, running_version(host, node));
            if (version == wanted.version) return {};
            return base::unavailable(
                fmt::format("{} runs {} instead of {}", node.name, version, wanted.version));
        }));
        return gate.wait(deadline, scope);
    }

    // `nodes` have their current versions.
    base::Status run(const std::vector<NodeRelease>& nodes, const ClusterLock& lock) const {
        std::size_t begun = 0;
        base::Status done;
        while (done && begun < nodes.size()) {
            TRY_VOID(lock.renew());
            const ClusterNode& node = nodes[begun++].node;
            say("upgrading {} ({} of {})", node.name, begun, nodes.size());
            done = install({node, options.version}, options.install, HealthGate::Scope::kAll);
        }
        if (done) return done;
        if (options.rollback.empty()) return done.error().with_context("the upgrade has stopped");
        say("{}", done.error().message);
        while (begun-- > 0) {
            say("rolling back {}", nodes[begun].node.name);
            const auto scope = begun > 0 ? HealthGate::Scope::kMembers : HealthGate::Scope::kAll;
            if (const auto back = install(nodes[begun], options.rollback, scope); !back)
                return back.error().with_context("the rollback has stopped");
        }
        return done.error().with_context("the upgrade was rolled back");
    }
};

}  // namespace

base::Status save_upgrade_snapshot(const MasterHost& host) {
    const std::string saved = safety_snapshot_path(host, "upgrade");
    TRY(const Target store, host_target(host));
    TRY_VOID(save_snapshot(store, saved));
    say("saved {}", saved);
    return {};
}

base::Status upgrade_cluster(const MasterHost& host, const UpgradeOptions& options) {
    TRY_VOID(host.check_not_standby());
    if (options.version.empty() || std::isdigit(std::uint8_t(options.version[0])) == 0)
        return base::invalid_argument(
            "--to: expected the version that the new coxswain --version prints, without the "
            "program's name");
    TRY(const auto members, list_nodes(host, host.client_url(), base::Millis(5000)));
    std::unique_ptr<ClusterLock> lock;
    if (!options.dry_run) {
        TRY(lock, ClusterLock::acquire(host, members, "coxctl upgrade"));
    }
    TRY(const HealthGate gate, HealthGate::open(host, options.dry_run));
    std::vector<NodeRelease> nodes;
    for (const ClusterNode& node : members) {
        TRY(const std::string version, running_version(host, node));
        if (version != options.version) nodes.push_back({node, version});
    }
    // An interrupted run may have caused them.
    if (gate.has_known_faults() && nodes.size() < members.size() && !options.force)
        return base::unavailable("some members already run " + options.version +
                                 ", and the cluster has faults; repair them, or add --force");
    std::ranges::stable_partition(nodes,
                                  [&](const auto& one) { return !gate.was_leader(one.node); });
    for (const auto& [node, version] : nodes)
        say("{}: {} -> {}", node.name, version, options.version);
    if (options.dry_run) return {};
    if (!nodes.empty()) TRY_VOID(save_upgrade_snapshot(host));
    TRY_VOID(Upgrade{host, options, gate}.run(nodes, *lock));
    say("all members run {}", options.version);
    return {};
}

}  // namespace tools
