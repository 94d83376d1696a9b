#include "hosts/operations/recovery.h"

#include <fcntl.h>
#include <fmt/chrono.h>
#include <fmt/format.h>

#include <filesystem>

#include "base/bytes.h"
#include "base/file.h"
#include "base/random.h"
#include "base/seal.h"
#include "hosts/agent/staged_restore.h"
#include "hosts/backup/snapshot_contents.h"
#include "hosts/balancer/vip.h"
#include "hosts/doctor/doctor.h"
#include "hosts/engine/host_change.h"
#include "hosts/engine/joint_change.h"
#include "hosts/node/host_store.h"
#include "hosts/node/lineage.h"
#include "hosts/node/live_cluster.h"
#include "hosts/node/member_roles.h"
#include "hosts/system/own_address.h"
#include "hosts/system/progress.h"
#include "hosts/system/remove_tree.h"
#include "hosts/system/shell.h"
#include "hosts/worker/worker_host.h"
#include "kvstore/admin/identity.h"
#include "kvstore/admin/member_id.h"
#include "kvstore/admin/snapshots.h"
#include "kvstore/backup/snapshot_file.h"
#include "kvstore/backup/snapshot_origin.h"
#include "kvstore/proto/rpc.pb.h"

namespace tools {

namespace {

constexpr base::Millis kReadyTimeout{60'000};
// Longer than an election.
constexpr base::Millis kQuorumTimeout{6000};
constexpr std::chrono::seconds kTokenLife = std::chrono::hours(1);
// For a clock that is behind the snapshot: more than a cluster writes between two snapshots.
constexpr std::int64_t kLostRevisions = 1'000'000'000;

// Has the family of a drill. An earlier release has given a family to real clusters too.
constexpr const char* kDrillKey = "/coxswain/drill";

std::string now_text() {
    return fmt::format("{:%Y%m%dT%H%M%SZ}", fmt::gmtime(std::time(nullptr)));
}

// Clients have seen revisions that the snapshot lacks, perhaps those of an earlier restore. So the
// new revision is the number of microseconds since 2025, which no cluster's writes catch up with.
base::Result<std::int64_t> revision_bump(const std::string& snapshot) {
    using namespace std::chrono;
    TRY(const auto file, kvstore::SnapshotFile::open(snapshot));
    TRY(const auto summary, file->summary());
    const std::int64_t now = (system_clock::now() - sys_days(2025y / 1 / 1)) / 1us;
    return now > summary.revision ? now - summary.revision : kLostRevisions;
}

// What a new cluster changes in the data of the old one.
struct Succession {
    std::uint64_t cluster = 0;
    TextByName values;  // by key
};

base::Result<Lineage> lineage_in(const std::string& snapshot) {
    TRY(const std::string text, value_in(snapshot, kLineageKey));
    return Lineage::decode(text);
}

// `next` has the command, and the members of the cluster of which `snapshot` was taken.
base::Result<Succession> seal_epoch(const MasterHost& host, const std::string& snapshot, Epoch next,
                                    bool is_drill = false) {
    TRY(Lineage lineage, lineage_in(snapshot));
    const std::uint64_t cluster = stable_id(base::random_bytes(16));
    next.cluster = cluster_text(cluster);
    next.node = host.name();
    next.client_url = host.client_url();
    next.time = std::time(nullptr);
    if (const auto successor = replaced_by(host.data_dir())) {
        next.number = successor->number + 1;
        next.former_members.push_back(successor->client_url);
    }
    TRY(const std::string key, host.files().cluster_key());
    TRY_VOID(lineage.extend(std::move(next), key, is_drill));
    return Succession{cluster, {{kLineageKey, json_of(lineage)}}};
}

// This host's data from a snapshot, as those of a cluster of its own: members of the one that was
// are refused by it, and refuse it.
base::Status make_data(const MasterHost& host, const std::string& file, const std::string& data_dir,
                       const Succession& succession) {
    RestoreRequest request;
    request.cluster_id = succession.cluster;
    // The old cluster may have deleted any of the tokens since, and its API servers are not ours.
    if (!succession.values.empty())
        request.tail = [&](const kvstore::SnapshotSummary& summary) {
            return replacing_tail(
                file, {hosts::kTokenPrefix, hosts::kWorkerTokenPrefix, "/registry/masterleases/"},
                succession.values, summary.revision);
        };
    request.file = file;
    request.name = host.name();
    request.token = base::hex_encode(base::random_bytes(8));
    request.advertise_peer = {host.peer_url()};
    TRY(request.bump_revision, revision_bump(file));
    request.mark_compacted = true;
    return replace_data_directory(data_dir, [&](const std::string& path) -> base::Status {
        request.data_dir = path;
        TRY(const kvstore::Restored restored, restore_member(request));
        say("restored {} keys as of revision {}", restored.snapshot.keys,
            restored.snapshot.revision);
        return {};
    });
}

base::Status start_successor(const MasterHost& host, bool /*resumes*/) {
    TRY_VOID(host.start());
    TRY_VOID(host.wait_ready(kReadyTimeout));
    // The member publishes its client URL a moment later, and the next command needs it.
    (void)retry_for(kQuorumTimeout, [&] { return confirm_address(host); });
    // The data may have the record of a restore into the old cluster.
    if (read_stored_spec(host).value_or(StoredSpec()).unfinished.contains(kRestoreCommand))
        (void)drop_record(host, kRestoreCommand);
    return {};
}

// Prints the command for the hosts of the old cluster, with the roles that they had.
base::Status print_join_lines(const MasterHost& host, const Epoch& epoch, int count) {
    TRY(const Target store, host_target(host));
    TRY(const TextByName recorded, recorded_workers(store));
    const std::set<std::string> former(epoch.former_members.begin(), epoch.former_members.end());
    std::vector<std::string> workers;
    for (const auto& [name, url] : recorded)
        if (former.contains(url)) workers.push_back(name);
    const bool all_work =
        former.empty() ? has_worker(host.files().directory()) : workers.size() >= former.size();
    TRY(const std::string line, make_join_line(host, count, kTokenLife));
    say("within one hour, run this command on {} (on a node of the old cluster, run coxctl leave "
        "--force first):",
        count == 1 ? "the other control-plane node"
                   : fmt::format("each of the {} other control-plane nodes", count));
    fmt::print("{}{}\n", line, all_work ? " --worker" : "");
    if (all_work || workers.empty()) return {};
    say("for {}, which also ran pods, use this command instead:", fmt::join(workers, ", "));
    fmt::print("{} --worker\n", line);
    return {};
}

base::Status print_next_steps(const MasterHost& host, const RecoveryOptions& flags,
                              const Epoch& epoch) {
    const Config config = host.config().value_or(Config());
    if (config.store.vip.empty())
        say("if the cluster has load balancers, update them with coxctl haproxy-config --from "
            "haproxy.cfg: now, so that they use no member of the old cluster, and again after the "
            "other nodes have joined");
    TRY(const hosts::Keyring keyring, host.files().open_keyring());
    if (!config.store.pod_network.empty() && config.store.vip.empty() &&
        hosts::api_url(keyring, "").empty())
        say("on each worker that does not know this host's address, run what coxctl token create "
            "--worker prints");
    return flags.masters < 2 ? base::Status() : print_join_lines(host, epoch, flags.masters - 1);
}

// Also after a recovery of the drill itself.
base::Result<bool> runs_drill(const Target& store, const StoredLineage& lineage) {
    const Epoch last = lineage.latest();
    if (last.family == lineage.cluster) return true;
    TRY(const auto mark, store.call(hosts::range_of(kDrillKey)));
    return !last.ends_drill && !mark.kvs().empty() && mark.kvs(0).value() == last.family;
}

// The Node of that name, if there is one, is that of the lost host.
base::Result<WorkerConfig> plan_restored_worker(const MasterHost& host, const Config& config) {
    TRY(const ClusterProfile cluster, profile_of(config));
    TRY_VOID(check_worker_address(address_towards(host.api_url()).value_or(""), cluster));
    return plan_worker({.name = host.name(), .host_directory = host.files().directory()}, cluster,
                       nullptr);
}

base::Status add_restored_worker(const MasterHost& host) {
    // An interrupted run may have set it up.
    if (has_worker(host.files().directory())) return start_worker();
    TRY(const Config config, host.config());
    TRY(const WorkerConfig worker, plan_restored_worker(host, config));
    return add_worker(worker, host);
}

base::Status run_recovery(HostChange change, const RecoveryOptions& flags) {
    change.finish = start_successor;
    TRY(const auto host, run_host_change(flags.host, change, flags.dry_run));
    if (!host) return {};
    say("ready: {}", host->api_url());
    // An interrupted run may have decided on a drill.
    TRY(const Target store, host_target(*host));
    TRY(const StoredLineage lineage, stored_lineage(store));
    TRY(const bool is_drill, runs_drill(store, lineage));
    if (is_drill) {
        if (flags.is_worker) say("a drill runs no pods, so this host is not a worker");
        say("inspect this copy with kubectl --kubeconfig {}, and then delete it with coxctl leave "
            "--delete-cluster on this host",
            shell_word(host->files().kubeconfig()));
        return {};
    }
    // The other nodes can join even if that fails.
    base::Status worker = flags.is_worker ? add_restored_worker(*host) : base::Status();
    TRY_VOID(print_next_steps(*host, flags, lineage.latest()));
    print_checkup(flags.host.directory, "now");
    return worker;
}

void name_old_members(const std::set<std::string>& urls) {
    for (const std::string& url : urls)
        say("the member at {} belongs to the old cluster. It stops when this cluster reaches it, "
            "unless that cluster has kept its quorum",
            url);
}

// --- recover

base::Status check_quorum_is_lost(const MasterHost& host, const std::set<std::string>& urls) {
    const auto live = urls.empty() ? std::nullopt : find_live_cluster(host, urls, kQuorumTimeout);
    if (!live) return {};
    return failed_precondition(
        "the cluster has quorum and needs no recovery: it serves at " + *live +
        ". To replace a failed node, run coxctl token create --replace NAME on "
        "a healthy node, then run the printed command on the new host");
}

const char* recovery_command(const MasterHost& host) {
    return host.is_standby() ? "coxctl standby promote" : "coxctl recover";
}

// The old files stay in place until the new ones are complete, so an interruption loses nothing.
base::Status replace_data(const MasterHost& host, const kvstore::Salvaged& kept,
                          const std::set<std::string>& old_members) {
    TRY(const Succession succession,
        seal_epoch(host, kept.file,
                   {.command = recovery_command(host),
                    .former_members = {old_members.begin(), old_members.end()}}));
    std::error_code ec;
    const fs::path data = fs::canonical(host.data_dir(), ec);
    const std::string old = data.string() + "-" + now_text();
    if (!ec && !is_mount_point(data) && fs::create_directory(old, data, ec)) {
        const base::Status made = make_data(host, kept.file, old, succession);
        if (made &&
            ::renameat2(AT_FDCWD, old.c_str(), AT_FDCWD, data.c_str(), RENAME_EXCHANGE) == 0) {
            say("moved the old data to {}; delete it once the cluster is healthy", old);
            return base::sync_directory(data.parent_path());
        }
        (void)remove_tree(old);
        TRY_VOID(made);
    }
    say("{} cannot be moved, so only the snapshot keeps the old data", host.data_dir());
    return make_data(host, kept.file, host.data_dir(), succession);
}

base::Status plan_recovery(const MasterHost& host, const RecoveryOptions& flags) {
    TRY_VOID(check_replaceable(host.data_dir()));
    if (!flags.force) {
        if (const auto successor = replaced_by(host.data_dir()))
            return failed_precondition(successor->text() +
                                       ". Recover from a node of that cluster, or add "
                                       "--force to create another from this node's data");
        TRY_VOID(check_quorum_is_lost(host, remembered_members(host)));
        const Facts facts = gather_facts(host, {kQuorumTimeout, true});
        if (const std::string hazard = recovery_hazard(facts, host.name()); !hazard.empty())
            return failed_precondition(hazard + ", or add --force");
    }
    if (flags.dry_run)
        fmt::print(
            "stop the control plane on this host, and save its data in {}\ncreate a cluster from "
            "that data, with {} as its only member\n{}\n",
            host.state(), host.name(), host.describe_start());
    return {};
}

base::Status prepare_recovery(MasterHost& host, const RecoveryOptions& flags) {
    const std::set<std::string> remembered = remembered_members(host);
    const bool ran = host.runs();
    TRY_VOID(host.stop());
    auto kept = salvage_data(host, "recovered");
    // The data may name more members than the host directory.
    if (kept && !flags.force) {
        std::set<std::string> others;
        for (const auto& m : kept->members)
            for (const auto& url : m.client_urls)
                if (!m.learner && !remembered.contains(url)) others.insert(url);
        if (const auto lost = check_quorum_is_lost(host, others); !lost) kept = lost.error();
    }
    if (kept && kept->lacks_entries && !flags.force)
        kept = base::data_loss(
            "this node has lost Raft log entries, and so may lack acknowledged writes. Recover "
            "from another node, or add --force");
    std::error_code ignored;
    if (host.is_standby() && (kept ? !keyring_in(kept->file)
                                   : !std::filesystem::exists(host.data_dir() + "/db", ignored)))
        kept = failed_precondition(
            "this standby has not received the cluster's data; restore a snapshot "
            "with coxctl restore");
    if (kept) say("saved this node's data up to revision {} in {}", kept->revision, kept->file);
    // After an interrupted run, only the host directory names them.
    std::set<std::string> old_members = remembered;
    for (const auto& m : kept ? kept->members : std::vector<kvstore::Member>())
        if (m.name != host.name()) old_members.insert(m.client_urls.begin(), m.client_urls.end());
    old_members.erase(host.client_url());
    base::Status done = kept ? replace_data(host, *kept, old_members) : base::Status(kept.error());
    if (!done) {
        if (ran) (void)host.start();
        return done.error().with_context(kept ? "recovery failed; correct this and run it again"
                                              : "recovery failed and nothing was changed");
    }
    name_old_members(old_members);
    return host.serves_api() ? base::Status() : host.become_server();
}

// --- restore

base::Status check_vip_is_unused(const hosts::Keyring& keyring, std::uint16_t port) {
    TRY(const Config config, config_of_lines(keyring.settings));
    const net::Endpoint vip{config.store.vip, port};
    if (vip.host.empty()) return {};
    if (!is_api_ready(vip, kQuorumTimeout)) {
        // In another subnet, the VIP is changed after the restore.
        return is_on_link(vip.host) ? check_vip_is_free(vip.host) : base::Status();
    }
    return failed_precondition("a running cluster serves the VIP " + vip.host +
                               ", so it is not lost. To test the snapshot, add --drill");
}

// Without all that leads clients or backups to the snapshot's cluster.
base::Result<hosts::Keyring> keyring_of_drill(hosts::Keyring keyring) {
    TRY(StoredSpec stored, StoredSpec::from(keyring));
    for (const char* key :
         {"vip", "proxy-protocol-port", "proxy-protocol-sources", "snapshot-s3-url"})
        stored.spec.erase(key);
    stored.rollout = {};
    stored.write_to(&keyring);
    keyring.names.clear();
    return keyring;
}

base::Status restore_drill(const MasterHost& host, const RecoveryOptions& flags,
                           const hosts::Keyring& original, const std::string& key) {
    TRY(const hosts::Keyring keyring, keyring_of_drill(original));
    TRY_VOID(host.write(keyring, key, ""));
    TRY(Succession succession, seal_epoch(host, flags.file, {.command = "coxctl restore"}, true));
    TRY(succession.values[std::string(hosts::kKeyringKey)], host.files().keyring());
    succession.values[kDrillKey] = cluster_text(succession.cluster);
    return make_data(host, flags.file, host.data_dir(), succession);
}

base::Status restore_successor(const MasterHost& host, const RecoveryOptions& flags,
                               const hosts::Keyring& keyring, const std::string& key) {
    TRY(const auto origin, kvstore::SnapshotOrigin::read(flags.file));
    std::set<std::string> old_members(origin.client_urls.begin(), origin.client_urls.end());
    old_members.erase(host.client_url());
    TRY_VOID(host.write(keyring, key, ""));
    // Another cluster may have taken over the addresses, so only this one's CA counts.
    if (const auto live = find_live_cluster(host, old_members, kQuorumTimeout, host.api_tls())) {
        say("the snapshot's cluster still serves at {}, so this is a drill", *live);
        return restore_drill(host, flags, keyring, key);
    }
    TRY(const Succession succession,
        seal_epoch(host, flags.file,
                   {.command = "coxctl restore",
                    .former_members = {old_members.begin(), old_members.end()},
                    .ends_drill = true}));
    TRY_VOID(make_data(host, flags.file, host.data_dir(), succession));
    name_old_members(old_members);
    return {};
}

}  // namespace

base::Result<std::string> given_key(std::string text) {
    std::error_code ignored;
    if (fs::exists(text, ignored)) {
        TRY(text, base::read_file(text));
    }
    const auto key = hosts::decode_cluster_key(text);
    if (!key || key->size() != base::kSealKeyBytes)
        return base::invalid_argument(
            "--cluster-key: expected the path of a cluster.key file, or its contents");
    return *key;
}

std::string safety_snapshot_path(const MasterHost& host, std::string_view change) {
    return fmt::format("{}/before-{}-{}.db", host.state(), change, now_text());
}

base::Result<kvstore::Salvaged> salvage_data(const MasterHost& host, const std::string& name) {
    TRY_VOID(install_committed_restore(host.data_dir()));  // of an interrupted run
    TRY(const std::string text, base::read_file(host.data_dir() + "/identity"));
    TRY(const Identity identity, decode_identity(text));
    TRY(const auto ours, base::PlaceInUse::claim(host.data_dir()));
    return kvstore::salvage({.directory = host.data_dir(),
                             .cluster_id = identity.cluster,
                             .id = raft::NodeId(identity.id),
                             .snapshots = {host.state(), name, 0}});
}

base::Status restore_data(const MasterHost& host, const std::string& snapshot) {
    return make_data(host, snapshot, host.data_dir(), {});
}

base::Status recover(const RecoveryOptions& flags) {
    TRY(const MasterHost host, MasterHost::open(flags.host.directory));
    HostChange change{recovery_command(host)};
    change.plan = [&]() -> base::Result<MasterHost> {
        TRY_VOID(plan_recovery(host, flags));
        return host;
    };
    change.prepare = [&](MasterHost& planned) { return prepare_recovery(planned, flags); };
    return run_recovery(change, flags);
}

base::Status promote(const RecoveryOptions& flags) {
    TRY(const MasterHost host, MasterHost::open(flags.host.directory));
    if (!host.is_standby())
        return failed_precondition(
            "this host is not a standby; on a surviving control-plane node, use coxctl recover");
    return recover(flags);
}

base::Status check_not_of_drill(const RecoveryOptions& flags, const std::string& family) {
    TRY(const Lineage lineage, lineage_in(flags.file));
    const Epoch last = lineage.latest();
    if (flags.force || last.family.empty() || last.family == family || last.ends_drill) return {};
    return failed_precondition(fmt::format(
        "{} was taken of a drill on {}, and lacks what the real cluster has written since that "
        "began. Choose another snapshot, or add --force",
        flags.file, last.node));
}

base::Status restore(const RecoveryOptions& flags) {
    TRY(const std::string key, given_key(flags.cluster_key));
    TRY(const std::string sealed, keyring_in(flags.file));
    TRY(auto keyring, in_context(hosts::open_keyring(sealed, key), "--cluster-key"));
    TRY(const kvstore::SnapshotSummary summary, verify_snapshot(flags.file));
    if (!flags.is_drill) TRY_VOID(check_not_of_drill(flags, ""));
    HostChange change{"coxctl restore", fmt::format("{} {}", summary.sha256, flags.is_drill)};
    change.plan = [&]() -> base::Result<MasterHost> {
        TRY(const MasterHost host, MasterHost::plan(flags.host, keyring.settings, ""));
        if (!flags.is_drill) TRY_VOID(check_vip_is_unused(keyring, flags.host.api_port));
        if (flags.is_worker && !flags.is_drill) {
            TRY(const Spec spec, spec_from_lines(keyring.settings));
            TRY(const Config config, config_of(resolve_spec(spec, {})));
            TRY_VOID(plan_restored_worker(host, config));
        }
        if (!flags.dry_run) return host;
        fmt::print("write {}\nrestore the data into {}\n{}\n", host.config_file(), host.data_dir(),
                   host.describe_start());
        TRY(const auto origin, kvstore::SnapshotOrigin::read(flags.file));
        if (!flags.is_drill && !origin.client_urls.empty())
            fmt::print(
                "stop the old members at {} when they are reached, unless they have a "
                "quorum\n",
                fmt::join(origin.client_urls, ", "));
        return host;
    };
    change.prepare = [&](const MasterHost& host) {
        return (flags.is_drill ? restore_drill : restore_successor)(host, flags, keyring, key);
    };
    return run_recovery(change, flags);
}

}  // namespace tools
