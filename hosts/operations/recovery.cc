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
#include "hosts/engine/joint_change.h"
#include "hosts/node/host_store.h"
#include "hosts/node/live_cluster.h"
#include "hosts/system/progress.h"
#include "hosts/system/remove_tree.h"
#include "kvstore/admin/identity.h"
#include "kvstore/admin/snapshots.h"
#include "kvstore/backup/salvage.h"
#include "kvstore/backup/snapshot_file.h"
#include "kvstore/proto/rpc.pb.h"

namespace tools {

namespace fs = std::filesystem;
namespace {

constexpr base::Millis kReadyTimeout{60'000};
// Longer than an election.
constexpr base::Millis kQuorumTimeout{6000};
constexpr std::chrono::seconds kTokenLife = std::chrono::hours(1);
// For a clock that is behind the snapshot: more than a cluster writes between two snapshots.
constexpr std::int64_t kLostRevisions = 1'000'000'000;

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

// This host's data from a snapshot, as those of a cluster of its own: members of the one that was
// are refused by it, and refuse it.
base::Status make_data(const MasterHost& host, const std::string& file,
                       const std::string& data_dir) {
    RestoreRequest request;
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

base::Status start_and_tell(const MasterHost& host, const RecoveryOptions& flags) {
    TRY_VOID(host.start());
    TRY_VOID(host.wait_ready(kReadyTimeout));
    // The data may have the record of a restore into the old cluster.
    if (read_stored_spec(host).value_or(StoredSpec()).unfinished.contains(kRestoreCommand))
        (void)drop_record(host, kRestoreCommand);
    say("ready: {}", host.api_url());
    if (host.config().value_or(Config()).store.vip.empty())
        say("update the load balancers with coxctl haproxy-config --from haproxy.cfg: now, so that "
            "they use no member of the old cluster, and again after the other nodes have joined");
    if (flags.masters < 2) return {};
    TRY(const std::string line, make_join_line(host, flags.masters - 1, kTokenLife));
    say("within one hour, run this command on each of the {} other control-plane nodes (on a node "
        "of the old cluster, run coxctl leave --force first):",
        flags.masters - 1);
    fmt::print("{}\n", line);
    return {};
}

// --- recover

base::Status check_quorum_is_lost(const MasterHost& host, const std::set<std::string>& urls) {
    const auto live = urls.empty() ? std::nullopt : find_live_cluster(host, urls, kQuorumTimeout);
    if (!live) return {};
    return base::Error(base::Code::kFailedPrecondition,
                       "the cluster has quorum and needs no recovery: it serves at " + *live +
                           ". To replace a failed node, run coxctl token create --replace NAME on "
                           "a healthy node, then run the printed command on the new host");
}

base::Result<kvstore::Salvaged> salvage_data(const MasterHost& host) {
    TRY_VOID(install_committed_restore(host.data_dir()));  // of an interrupted run
    TRY(const std::string text, base::read_file(host.data_dir() + "/identity"));
    TRY(const Identity identity, decode_identity(text));
    TRY(const auto ours, base::PlaceInUse::claim(host.data_dir()));
    kvstore::SalvageOptions options;
    options.directory = host.data_dir();
    options.cluster_id = identity.cluster;
    options.id = raft::NodeId(identity.id);
    options.snapshots = {host.state(), "recovered", 0};
    return kvstore::salvage(options);
}

// The old files stay in place until the new ones are complete, so an interruption loses nothing.
base::Status replace_data(const MasterHost& host, const kvstore::Salvaged& kept) {
    std::error_code ec;
    const fs::path data = fs::canonical(host.data_dir(), ec);
    const std::string old = data.string() + "-" + now_text();
    if (!ec && !is_mount_point(data) && fs::create_directory(old, data, ec)) {
        const base::Status made = make_data(host, kept.file, old);
        if (made &&
            ::renameat2(AT_FDCWD, old.c_str(), AT_FDCWD, data.c_str(), RENAME_EXCHANGE) == 0) {
            say("moved the old data to {}; delete it once the cluster is healthy", old);
            return base::sync_directory(data.parent_path());
        }
        (void)remove_tree(old);
        TRY_VOID(made);
    }
    say("{} cannot be moved, so only the snapshot keeps the old data", host.data_dir());
    return make_data(host, kept.file, host.data_dir());
}

// A restore drill must not take the VIP from the running cluster.
base::Status check_vip_is_unused(const hosts::Keyring& keyring, std::uint16_t port) {
    TRY(const Config config, config_of_lines(keyring.settings));
    const net::Endpoint vip{config.store.vip, port};
    if (vip.host.empty()) return {};
    if (!is_api_ready(vip, kQuorumTimeout)) {
        // In another subnet, the VIP is changed after the restore.
        return is_on_link(vip.host) ? check_vip_is_free(vip.host) : base::Status();
    }
    return base::Error(base::Code::kFailedPrecondition,
                       "a running cluster serves the VIP " + vip.host +
                           "; stop its nodes first, or run coxctl restore --in-place on one");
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

base::Status restore_data(const MasterHost& host, const std::string& snapshot) {
    return make_data(host, snapshot, host.data_dir());
}

base::Status recover(const RecoveryOptions& flags) {
    TRY(MasterHost host, MasterHost::open(flags.host.directory));
    TRY_VOID(check_replaceable(host.data_dir()));
    const std::set<std::string> remembered = remembered_members(host);
    if (!flags.force) {
        TRY_VOID(check_quorum_is_lost(host, remembered));
        const Facts facts = gather_facts(host, {kQuorumTimeout, true});
        if (const std::string hazard = recovery_hazard(facts, host.name()); !hazard.empty())
            return base::Error(base::Code::kFailedPrecondition, hazard + ", or add --force");
    }
    if (flags.dry_run) {
        fmt::print(
            "stop the control plane on this host, and save its data in {}\ncreate a cluster from "
            "that data, with {} as its only member\n{}\n",
            host.state(), host.name(), host.describe_start());
        return {};
    }
    const bool ran = host.runs();
    TRY_VOID(host.stop());
    auto kept = salvage_data(host);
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
        kept = base::Error(base::Code::kFailedPrecondition,
                           "this standby has not received the cluster's data; restore a snapshot "
                           "with coxctl restore");
    if (kept) say("saved this node's data up to revision {} in {}", kept->revision, kept->file);
    base::Status done = kept ? replace_data(host, *kept) : base::Status(kept.error());
    if (!done) {
        if (ran) (void)host.start();
        return done.error().with_context(kept ? "recovery failed; correct this and run it again"
                                              : "recovery failed and nothing was changed");
    }
    // After an interrupted run, only the host directory names them.
    std::set<std::string> old_members = remembered;
    for (const auto& m : kept->members)
        if (m.name != host.name()) old_members.insert(m.client_urls.begin(), m.client_urls.end());
    old_members.erase(host.client_url());
    for (const std::string& url : old_members)
        say("the member at {} belongs to the old cluster: run coxctl leave --force there before it "
            "starts again. Old members that regain quorum accept writes that the new cluster "
            "never sees",
            url);
    if (host.is_standby()) TRY_VOID(host.end_standby());
    return start_and_tell(host, flags);
}

base::Status promote(const RecoveryOptions& flags) {
    TRY(const MasterHost host, MasterHost::open(flags.host.directory));
    if (!host.is_standby())
        return base::Error(
            base::Code::kFailedPrecondition,
            "this host is not a standby; on a surviving control-plane node, use coxctl recover");
    return recover(flags);
}

base::Status restore(const RecoveryOptions& flags) {
    TRY(const std::string key, given_key(flags.cluster_key));
    TRY(const std::string sealed, keyring_in(flags.file));
    auto keyring = hosts::open_keyring(sealed, key);
    if (!keyring) return keyring.error().with_context("--cluster-key");
    TRY(const MasterHost host, MasterHost::plan(flags.host, keyring->settings, ""));
    TRY_VOID(check_vip_is_unused(*keyring, flags.host.api_port));
    if (flags.dry_run) {
        fmt::print("write {}\nrestore the data into {}\n{}\n", host.config_file(), host.data_dir(),
                   host.describe_start());
        return {};
    }
    auto written = host.write(*keyring, key, "");
    if (written) written = make_data(host, flags.file, host.data_dir());
    if (!written) {
        (void)host.forget();
        return written;
    }
    return start_and_tell(host, flags);
}

}  // namespace tools
