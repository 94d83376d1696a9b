#include "hosts/operations/leave_host.h"

#include <fmt/format.h>

#include <filesystem>

#include "base/file.h"
#include "hosts/doctor/doctor.h"
#include "hosts/engine/host_change.h"
#include "hosts/engine/joint_change.h"
#include "hosts/node/cluster_keys.h"
#include "hosts/node/lineage.h"
#include "hosts/node/live_cluster.h"
#include "hosts/operations/recovery.h"
#include "hosts/system/remove_tree.h"
#include "hosts/system/shell.h"
#include "kvstore/admin/identity.h"
#include "kvstore/admin/known_peers.h"

namespace tools {

namespace {

base::Error only_node_error() {
    return failed_precondition(
        "this is the cluster's only control-plane node; add --delete-cluster to delete it and "
        "all cluster data. A last snapshot and the keys remain on this host");
}

// The ID of this host's member, or 0 if there is none to remove.
base::Result<std::uint64_t> member_to_remove(const MasterHost& host, const LeaveOptions& options) {
    TRY(const Target store, host_target(host));
    const auto list = current_members(store);
    if (!list)
        return list.error().with_context(
            "cannot list the datastore members (--force removes this node without changing the "
            "cluster)");
    // Its name may not have got there yet.
    const ClusterNode* own = list->find(&ClusterNode::peer_url, host.peer_url());
    if (own == nullptr) own = list->find(&ClusterNode::name, host.name());
    if (own == nullptr) return 0;
    if (list->nodes.size() == 1) {
        if (options.deletes_cluster) return 0;
        return only_node_error();
    }
    TRY_VOID(check_api_remains(*list, {own->id}));
    return own->id;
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
    return peers && peers->client_urls.empty() && !replaced_by(host.data_dir());
}

bool has_database(const MasterHost& host) {
    std::error_code ec;
    return fs::exists(host.data_dir() + "/db", ec) || ec;
}

// --force keeps this node a member, so the others may need its vote.
base::Status check_cluster_survives(const MasterHost& host) {
    if (has_database(host) && is_only_voter(host)) return only_node_error();
    if (!host.runs()) return {};
    const auto members = member_states(gather_facts(host, {.is_quick = true}));
    if (!has_quorum_without(members, "") || has_quorum_without(members, host.name())) return {};
    return failed_precondition(
        "this node's cluster has a quorum, and would lose it without this node; see coxctl "
        "doctor. To end that cluster, add --delete-cluster");
}

// Whether the other members show a quorum, which has all of this node's data, and its cluster.key.
// Several nodes may leave at once, so this one's member must have stopped.
bool quorum_has_copy(const MasterHost& host) {
    const auto own = decode_identity(base::read_file(host.data_dir() + "/identity").value_or(""));
    const std::vector<std::string> others = host.known_voters();
    if (others.empty() || replaced_by(host.data_dir())) return false;
    // An election may be in progress.
    const auto member = retry_for(base::Millis(2000), [&] {
        return find_quorum(host, {others.begin(), others.end()}, base::Millis(3000),
                           own.value_or(Identity()).cluster);
    });
    // An agent responds only to a caller that has its cluster.key.
    return member && call_node(host, {.name = *member, .client_url = *member}, "report");
}

// A rename needs neither free space nor readable data.
base::Result<std::string> set_data_aside(const MasterHost& host, const base::Error& cause) {
    const std::string kept = fs::path(safety_snapshot_path(host, "leave")).replace_extension();
    std::error_code ec;
    if (!is_mount_point(host.data_dir())) fs::rename(host.data_dir(), kept, ec);
    if (ec || is_mount_point(host.data_dir()))
        return cause.with_context(fmt::format(
            "no other member is known to have this node's data, and it cannot be saved. To "
            "discard it, empty {} and run the command again",
            shell_word(host.data_dir())));
    say("warning: keeping the data directory itself, because no snapshot can be saved: {}",
        cause.message);
    return kept;
}

// Keeps what only this host may have. `is_last` if no quorum is known to have its data and key.
base::Status keep_last_copies(const MasterHost& host, bool is_last) {
    fs::path kept = safety_snapshot_path(host, "leave");
    if (is_last && has_database(host)) {
        const auto saved = salvage_data(host, "before-leave");
        TRY(kept, saved ? saved->file : set_data_aside(host, saved.error()));
        say("no other member is known to have this node's data, so it is saved in {}. Delete it "
            "when you do not need it, because it holds the cluster's Secrets",
            kept.string());
    }
    return keep_cluster_keys(host, kept.replace_extension(), is_last);
}

void list_remains(const MasterHost& host) {
    std::error_code missing;
    if (const std::string snapshots = host.state() + "/snapshots";
        !fs::is_empty(snapshots, missing) && !missing)
        say("its snapshots remain in {}. Any taken without encryption hold Secrets in plaintext",
            snapshots);
    for (const auto& entry : fs::directory_iterator(host.state(), missing))
        if (entry.path().extension() == ".db" || entry.path().stem().string().starts_with("data-"))
            say("{} remains too, and holds earlier cluster data", entry.path().string());
}

// Returns whether the cluster has confirmed the removal, and so has another copy of the data.
base::Result<bool> leave_cluster(const MasterHost& host, const LeaveOptions& options) {
    std::uint64_t id = 0;
    // Before the lock, whose error would not mention --force.
    if (const auto member = member_to_remove(host, options); !member) {
        if (!was_removed(host)) return member.error();
        TRY_VOID(options.before());
        return false;
    }
    JointChange change{"coxctl leave"};
    change.plan = [&]() -> base::Result<std::string> {
        TRY(id, member_to_remove(host, options));
        const auto members = print_checkup(host.files().directory(), "before this node leaves");
        if (const std::string hazard = stop_hazard(members, host.name());
            !hazard.empty() && !has_quorum_without(members, host.name(), true))
            return failed_precondition(hazard);
        if (options.dry_run) TRY_VOID(options.before());
        return fmt::format("remove member {} from the datastore\n", host.name());
    };
    change.commit = [&]() -> base::Status {
        TRY_VOID(options.before());
        TRY(const Target store, host_target(host));
        return id == 0 ? base::Status() : remove_member(store, id);
    };
    TRY_VOID(run_joint_change(host, change, {.dry_run = options.dry_run, .runs_when_full = true}));
    return id != 0;
}

}  // namespace

base::Status check_api_remains(const Membership& members, const std::vector<std::uint64_t>& ids) {
    bool has_arbiter = false, has_api = false;
    for (const ClusterNode& node : members.nodes) {
        if (std::ranges::count(ids, node.id) > 0) continue;
        has_arbiter = has_arbiter || node.is_arbiter;
        has_api = has_api || node.serves_api();
    }
    if (has_api || !has_arbiter) return {};
    return failed_precondition(
        "only an arbiter would remain, and it serves no API; add another "
        "control-plane node, or run coxctl leave on the arbiter first");
}

base::Status leave_host(const MasterHost& host, const LeaveOptions& options) {
    TRY(const auto lock, options.dry_run ? nullptr : lock_host(host.files().directory()));
    bool has_other_copy = false;
    if (options.force) {
        if (!options.deletes_cluster) TRY_VOID(check_cluster_survives(host));
        TRY_VOID(options.before());
    } else {
        TRY(has_other_copy, leave_cluster(host, options));
    }
    if (options.dry_run) {
        if (!has_other_copy)
            fmt::print("save a snapshot and its key in {}, unless other members have a quorum\n",
                       host.state());
        fmt::print("stop it, and delete {} and the files that coxctl created in {}\n",
                   host.data_dir(), host.files().directory());
        return {};
    }
    list_remains(host);
    TRY_VOID(host.set_vip_service(false));
    TRY_VOID(host.stop());
    TRY_VOID(keep_last_copies(host, !has_other_copy && !quorum_has_copy(host)));
    TRY_VOID(host.remove());
    say("{} is no longer a control-plane node", host.name());
    return {};
}

}  // namespace tools
