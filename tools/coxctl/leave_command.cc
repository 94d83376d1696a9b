// `coxctl leave`: removes this host's worker and control plane from their cluster.

#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <filesystem>

#include "hosts/doctor/doctor.h"
#include "hosts/node/cluster_lock.h"
#include "hosts/node/host_api.h"
#include "hosts/node/host_store.h"
#include "hosts/worker/service.h"
#include "hosts/worker/worker_host.h"
#include "kvstore/admin/known_peers.h"
#include "tools/coxctl/host_commands.h"

namespace tools {
namespace {

struct LeaveFlags {
    bool dry_run = false;
    bool force = false;
    bool deletes_cluster = false;
    bool deletes_volumes = false;
} leave_flags;

base::Status leave_worker() {
    TRY(const WorkerConfig config, read_worker_config());
    TRY_VOID(remove_worker(
        {.deletes_volumes = leave_flags.deletes_volumes, .force = leave_flags.force}));
    // A node may not delete itself.
    const auto member = MasterHost::open(host_directory());
    const bool is_deleted =
        member && !leave_flags.force && call_api(*member, "DELETE", "/api/v1/nodes/" + config.name);
    say("{} is no longer a worker{}", config.name,
        is_deleted ? "" : "; run kubectl delete node " + config.name);
    return {};
}

base::Status check_cluster_may_be_deleted() {
    if (leave_flags.deletes_cluster) return {};
    return base::Error(base::Code::kFailedPrecondition,
                       "this is the cluster's only control-plane node; add --delete-cluster to "
                       "delete it and all cluster data. That also deletes cluster.key: save it "
                       "first, or no snapshot can be restored");
}

// Removes this host's member from the datastore.
base::Status leave_store(const MasterHost& host, bool only_checks) {
    TRY(const Target store, host_target(host));
    const auto list = current_members(store);
    if (!list)
        return list.error().with_context(
            "cannot list the datastore members (--force removes this node without contacting the "
            "cluster)");
    // Its name may not have got there yet.
    const ClusterNode* own = list->find(&ClusterNode::peer_url, host.peer_url());
    if (own == nullptr) own = list->find(&ClusterNode::name, host.name());
    if (own == nullptr) return {};
    if (list->nodes.size() > 1) return only_checks ? base::Status() : remove_member(store, own->id);
    return check_cluster_may_be_deleted();
}

// By its own member's list, or else by the last one that the member saved. A host that has not
// finished joining or migrating has neither.
bool is_only_voter(const MasterHost& host) {
    if (host.is_standby() || host.settings().value_or(Spec()).contains("migration-etcd-server"))
        return false;
    if (const auto nodes = list_nodes(host, host.client_url(), base::Millis(1000)))
        return std::ranges::all_of(*nodes, [&](const ClusterNode& node) {
            return node.is_learner || node.name == host.name() || node.peer_url == host.peer_url();
        });
    const auto peers = read_known_peers(host.files().path(kKnownPeersFile));
    return peers && peers->client_urls.empty();
}

base::Status leave() {
    if (is_only_worker(host_directory()))
        return act_on_worker(host_directory(), leave_flags.dry_run, "remove", leave_worker);
    TRY(const MasterHost host, leave_flags.force ? MasterHost::open_for_removal(host_directory())
                                                 : MasterHost::open(host_directory()));
    if (leave_flags.force && !leave_flags.deletes_cluster && is_only_voter(host)) {
        // Scripts rely on --force alone, as before a restore.
        if (is_interactive()) return check_cluster_may_be_deleted();
        say("warning: this is the cluster's only control-plane node, so this deletes the cluster");
    }
    base::Result<std::unique_ptr<ClusterLock>> lock = nullptr;
    if (!leave_flags.force) {
        TRY_VOID(leave_store(host, true));
        // The lock is a write, and a node can also leave while the quota is full.
        if (!leave_flags.dry_run) lock = ClusterLock::acquire(host, "coxctl leave");
        if (!lock && lock.error().code == base::Code::kAborted) return lock.error();
        const auto members = print_checkup(host_directory(), "before this node leaves");
        if (const std::string hazard = stop_hazard(members, host.name());
            !hazard.empty() && !has_quorum_without(members, host.name(), true))
            return base::Error(base::Code::kFailedPrecondition, hazard);
    }
    TRY_VOID(act_on_worker(host_directory(), leave_flags.dry_run, "remove", leave_worker));
    if (leave_flags.dry_run) {
        fmt::print(
            "remove member {} from the datastore\n"
            "stop it, and delete {} and the files that coxctl created in {}, including "
            "cluster.key\n",
            host.name(), host.data_dir(), host.files().directory());
        return {};
    }
    if (!leave_flags.force) TRY_VOID(leave_store(host, false));
    lock = nullptr;  // while this host has its certificates
    TRY_VOID(host.remove());
    say("{} is no longer a control-plane node", host.name());
    std::error_code missing;
    if (const std::string snapshots = host.state() + "/snapshots";
        !std::filesystem::is_empty(snapshots, missing) && !missing)
        say("its snapshots remain in {}. Restoring one needs cluster.key, which is now deleted "
            "from "
            "this host. Any taken without encryption hold Secrets in plaintext",
            snapshots);
    for (const auto& entry : std::filesystem::directory_iterator(host.state(), missing))
        if (entry.path().extension() == ".db" || entry.path().stem().string().starts_with("data-"))
            say("{} remains too, and holds earlier cluster data", entry.path().string());
    return {};
}

}  // namespace

void add_leave_command(CLI::App& app) {
    auto* command = host_command(
        app, "leave",
        "Remove this node from its cluster and delete its data, configuration and keys.", leave);
    add_dry_run_flag(command, &leave_flags.dry_run);
    command->add_flag("--delete-cluster", leave_flags.deletes_cluster,
                      "Allow removing the only control-plane node, which deletes the cluster.");
    command->add_flag("--delete-volumes", leave_flags.deletes_volumes,
                      "Also delete the data of this worker's local PersistentVolumes.");
    command->add_flag(
        "--force", leave_flags.force,
        "Do not contact the cluster. If it still exists, it keeps this node as a member "
        "until coxctl member remove. On a terminal, the only control-plane node also "
        "needs --delete-cluster.");
}

}  // namespace tools
