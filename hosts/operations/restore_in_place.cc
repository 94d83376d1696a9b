#include "hosts/operations/restore_in_place.h"

#include <boost/json.hpp>
#include <filesystem>

#include "base/bytes.h"
#include "base/counted.h"
#include "base/file.h"
#include "base/random.h"
#include "hosts/backup/snapshot_contents.h"
#include "hosts/doctor/doctor.h"
#include "hosts/engine/joint_change.h"
#include "hosts/node/config_check.h"
#include "hosts/node/host_store.h"
#include "hosts/node/lineage.h"
#include "hosts/settings/migrations.h"
#include "hosts/settings/spec.h"
#include "hosts/system/progress.h"
#include "hosts/system/retry.h"
#include "hosts/system/shell.h"
#include "kvstore/admin/key_calls.h"
#include "kvstore/admin/snapshots.h"

namespace tools {

namespace {

// More than the cluster writes until the commit, so no resourceVersion is used twice.
constexpr std::int64_t kMargin = 100'000'000;

// From now on, a member whose disk returns to the time before the restore stops.
base::Status seal_restore(const MasterHost& host) {
    TRY(const Target store, host_target(host));
    TRY(StoredLineage lineage, stored_lineage(store));
    TRY(const std::string key, host.files().cluster_key());
    TRY_VOID(lineage.note_restore({.cluster = lineage.cluster,
                                   .command = kRestoreCommand,
                                   .node = host.name(),
                                   .client_url = host.client_url(),
                                   .time = std::time(nullptr),
                                   .revision = lineage.revision - kMargin / 2},
                                  key));
    TRY_VOID(store.call(hosts::put_of(kLineageKey, json_of<Lineage>(lineage))));
    return {};
}

base::Result<api::Release> release_in(const hosts::Keyring& keyring) {
    TRY(const Spec spec, spec_from_lines(keyring.settings));
    return release_of(spec);
}

class InPlaceRestore {
  public:
    InPlaceRestore(const RecoveryOptions& options, MasterHost host)
        : options_(options), host_(std::move(host)) {}

    base::Status run() {
        TRY_VOID(look());
        TRY(const kvstore::SnapshotSummary summary, verify_snapshot(options_.file));
        TRY_VOID(read_record());
        if (const std::string id = interrupted_restore(); !id.empty()) {
            TRY_VOID(complete(id));
            if (options_.dry_run || id.starts_with(summary.sha256)) return {};
            return base::Error(
                base::Code::kAborted,
                "that restore was of another snapshot; run the command again for " + options_.file);
        }
        if (id_.starts_with(summary.sha256) && all_have_committed(id_)) return complete(id_);
        id_ = summary.sha256 + "-" + base::hex_encode(base::random_bytes(8));
        saved_ = safety_snapshot_path(host_, "restore");
        saved_on_ = host_.name();
        JointChange change{kRestoreCommand, {{id_, saved_, saved_on_}}, true};
        change.plan = [&]() -> base::Result<std::string> {
            TRY_VOID(look());
            TRY_VOID(check_snapshot(summary));
            say("the snapshot has {} keys as of revision {}", summary.keys, summary.revision);
            return fmt::format(
                "save the current data in {}\nreplace the data of {}, and restart {}\n", saved_,
                base::counted(nodes_.size(), "member"),
                nodes_.size() == 1 ? "it" : "them together");
        };
        change.prepare = [&]() -> base::Status {
            const base::Status staged = stage(summary);
            if (staged) return say("saved the current data. {}", way_back()), staged;
            if (discard()) (void)drop_record(host_, kRestoreCommand);
            return staged.error().with_context("the restore failed and nothing was changed");
        };
        change.commit = [this] { return commit(id_); };
        return run_joint_change(host_, change, {.dry_run = options_.dry_run});
    }

    base::Status end(bool resumes) {
        TRY_VOID(look());
        TRY_VOID(read_record());
        if (any_has_committed()) {
            if (resumes) return complete(id_);
            return base::invalid_argument(
                "the restore is committed, so run coxctl rollout resume first. It has saved the "
                "earlier data. " +
                way_back());
        }
        JointChange change{kRestoreCommand, {{id_, saved_, saved_on_}}};
        change.plan = [this]() -> base::Result<std::string> {
            TRY_VOID(look());
            if (any_has_committed())
                return base::unavailable("the restore has continued meanwhile");
            return "discard the data that the restore has prepared\n";
        };
        change.commit = [this] { return discard(); };
        TRY_VOID(run_joint_change(host_, change, {.dry_run = options_.dry_run, .resumes = true}));
        if (options_.dry_run) return {};
        if (!resumes) return say("discarded the restore"), base::Status();
        return base::Error(base::Code::kAborted,
                           "no member had restored the snapshot, so the restore was discarded; run "
                           "coxctl restore --in-place again");
    }

  private:
    base::Status look() {
        const auto found = retry_for(base::Millis(5000), [this]() -> base::Status {
            reports_.clear();
            TRY(nodes_, list_nodes(host_, host_.client_url(), base::Millis(2000)));
            for (const auto& node : nodes_) {
                TRY(reports_[node.name], ask_node<NodeReport>(host_, node, "report"));
            }
            return {};
        });
        if (found) return {};
        return base::unavailable("every member must be running; start or remove this one: " +
                                 found.error().message);
    }

    // The keyring has it, and so do both the old and the restored data.
    base::Status read_record() {
        TRY(StoredSpec stored, read_stored_spec(host_));
        std::vector<std::string>& record = stored.unfinished[kRestoreCommand];
        migrate_restore_record(host_.state(), host_.name(), &record);
        record.resize(3);
        std::tie(id_, saved_, saved_on_) = std::tie(record[0], record[1], record[2]);
        // A member that has joined or was repaired since has nothing to commit.
        for (auto& [name, report] : reports_)
            if (any_has_committed() && report.restore.staged != id_) report.restore.committed = id_;
        return {};
    }

    std::string way_back() const {
        return fmt::format("To return to it, run {} {}{}", kRestoreCommand, shell_word(saved_),
                           saved_on_ == host_.name() ? "" : " on " + saved_on_);
    }

    base::Status discard() const {
        base::Status outcome;
        for (const auto& node : nodes_)
            if (const auto done = call_node(host_, node, "restore-discard"); !done)
                outcome = done.error();
        return outcome;
    }

    bool any_has_committed() const {
        return !id_.empty() && std::ranges::any_of(nodes_, [&](const auto& node) {
            return had_committed(node, id_);
        });
    }

    bool had_committed(const ClusterNode& node, const std::string& id) const {
        return reports_.at(node.name).restore.committed == id;
    }

    bool all_have_committed(const std::string& id) const {
        return std::ranges::all_of(nodes_,
                                   [&](const auto& node) { return had_committed(node, id); });
    }

    std::string interrupted_restore() const {
        for (const auto& [behind, one] : reports_)
            for (const auto& [ahead, other] : reports_)
                if (auto id = one.restore.staged; !id.empty() && id == other.restore.committed)
                    return id;
        return "";
    }

    // It takes no lock, because neither group of members may have a quorum.
    base::Status complete(const std::string& id) const {
        if (all_have_committed(id))
            say("an interrupted run has already restored this snapshot; this one only waits for "
                "the members. The next run restores it again");
        else
            say("an interrupted restore has reached only some members; this run completes it");
        if (id == id_) say("it has saved the earlier data. {}", way_back());
        if (options_.dry_run) return {};
        // If the others still have a quorum, they have accepted writes since.
        std::vector<std::string> behind;
        for (const auto& node : nodes_)
            if (!node.is_learner && !had_committed(node, id)) behind.push_back(node.client_url);
        if (2 * std::ssize(behind) > std::ranges::count(nodes_, false, &ClusterNode::is_learner)) {
            const std::string saved = safety_snapshot_path(host_, "restore");
            TRY(const Target store, host_target(host_, behind));
            TRY_VOID(save_snapshot(store, saved));
            say("saved the current data in {}", saved);
        }
        TRY_VOID(commit(id));
        return drop_record(host_, kRestoreCommand);
    }

    // An earlier version would store the policies of a later one without enforcing them.
    base::Status check_release(const hosts::Keyring& of_snapshot) const {
        TRY(const hosts::Keyring current, host_.files().open_keyring());
        TRY(const api::Release running, release_in(current));
        TRY(const api::Release saved, release_in(of_snapshot));
        if (saved <= running) return {};
        return base::invalid_argument(
            fmt::format("{} is of Kubernetes {}, but the cluster runs {}; raise it first with "
                        "coxctl upgrade --kubernetes",
                        options_.file, saved.text(), running.text()));
    }

    base::Status check_snapshot(const kvstore::SnapshotSummary& summary) const {
        TRY(const std::string sealed, keyring_in(options_.file));
        TRY(const std::string key, options_.cluster_key.empty() ? host_.files().cluster_key()
                                                                : given_key(options_.cluster_key));
        const auto keyring = hosts::open_keyring(sealed, key);
        if (!keyring)
            return base::invalid_argument(
                options_.file +
                " is of another cluster, or older than the last coxctl revoke keys or revoke node. "
                "In the second case, pass its cluster.key.before-N as --cluster-key");
        TRY_VOID(check_release(*keyring));
        TRY(const Target store, host_target(host_));
        TRY(const StoredLineage own, stored_lineage(store));
        TRY_VOID(check_not_of_drill(options_, own.latest().family));
        // Each member derives the restored data by itself, and all must arrive at the same.
        for (const Finding& f : diagnose(gather_facts(host_, {.is_quick = true})).findings)
            if (f.check == Check::kVersion) return failed_precondition(f.problem + " " + f.cure);
        TRY_VOID(
            inspect_config(host_.config_file(),
                           kWithRunningKeys + std::filesystem::absolute(options_.file).string()));
        // The copy, the database while LevelDB compacts it, and room for the running member.
        const std::uint64_t needed = 3 * summary.bytes + (std::uint64_t{256} << 20);
        for (const auto& [name, report] : reports_)
            if (report.disk.free < double(needed))
                return base::Error(base::Code::kResourceExhausted,
                                   fmt::format("{} needs {} MiB free in {}", name, needed >> 20,
                                               report.disk.path));
        return {};
    }

    // What the restore carries over from the running cluster.
    base::Result<json::object> lasting_state(const Target& store) const {
        StoreSession session(store);
        TRY(const KeyValues own, read_prefix(session, "/coxswain/"));
        json::object keep;
        for (const auto& [name, kv] : own)
            if (kv.lease() == 0) keep[kv.key()] = base::base64_encode(kv.value());
        TRY(const KeyValues tokens, read_prefix(session, std::string(hosts::kWorkerTokenPrefix)));
        for (const auto& [id, kv] : tokens)
            keep[kv.key()] = base::base64_encode(kv.value());
        // Aggregated API servers trust the CAs in it, and the snapshot's may be revoked.
        TRY(const KeyValues published,
            read_prefix(session,
                        "/registry/configmaps/kube-system/extension-apiserver-authentication"));
        if (const auto it = published.find(""); it != published.end())
            keep[it->second.key()] = base::base64_encode(it->second.value());
        if (!keep.contains(hosts::kKeyringKey))
            return base::not_found("the datastore has no keyring");
        TRY(const auto nodes, list_nodes(host_, host_.client_url(), store.timeout));
        if (!std::ranges::equal(nodes, nodes_, {}, &ClusterNode::id, &ClusterNode::id))
            return base::unavailable("the membership has changed; try again");
        json::array members;
        for (const auto& node : nodes)
            members.push_back(json::object{{"name", node.name},
                                           {"peer", node.peer_url},
                                           {"client", node.client_url},
                                           {"learner", node.is_learner},
                                           {"arbiter", node.is_arbiter}});
        return json::object{{"keep", std::move(keep)}, {"members", std::move(members)}};
    }

    base::Status stage(const kvstore::SnapshotSummary& summary) const {
        TRY(const Target store, host_target(host_));
        TRY(const json::object lasting, lasting_state(store));
        TRY(const auto status, store.call(pb::StatusRequest()));
        json::object request = lasting;
        request["id"] = id_;
        request["sha256"] = summary.sha256;
        request["cluster"] = status.header().cluster_id();
        request["bump"] =
            std::max<std::int64_t>(0, status.header().revision() - summary.revision) + kMargin;
        TRY(const auto file, base::Mapping::open(options_.file));
        constexpr std::size_t kPiece = std::size_t{2} << 20;
        for (const auto& node : nodes_) {
            say("preparing the data on {}", node.name);
            for (std::size_t at = 0; at < file.bytes().size(); at += kPiece)
                TRY_VOID(call_node(
                    host_, node, "restore-receive",
                    json::object{{"offset", at},
                                 {"bytes", base::base64_encode(file.bytes().substr(at, kPiece))}},
                    std::chrono::minutes(5)));
            TRY_VOID(call_node(host_, node, "restore-stage", request, std::chrono::hours(1)));
        }
        TRY_VOID(save_snapshot(store, saved_));
        TRY(const json::object now, lasting_state(store));
        if (now != lasting)
            return base::unavailable("the keyring or a member has changed; try again");
        return {};
    }

    base::Status commit(const std::string& id) const {
        survive_hangup();
        if (!all_have_committed(id)) say("restarting the members with the restored data");
        // One member's failure must not keep the others from forming a quorum.
        base::Status outcome;
        for (const auto& node : nodes_)
            if (const auto done =
                    call_node(host_, node, "restore-commit", json::object{{"id", id}});
                !done && !had_committed(node, id))
                outcome = done.error();
        for (const auto& node : nodes_) {
            if (!outcome) break;
            const std::string before =
                had_committed(node, id) ? "" : reports_.at(node.name).process;
            const auto ready = retry_verbosely(
                std::chrono::minutes(5), [&] { return report_after_restart(host_, node, before); });
            if (!ready) outcome = ready.error();
        }
        if (!outcome)
            return outcome.error().with_context(
                "the restore is incomplete; repair that member and run coxctl rollout resume");
        TRY_VOID(retry_for(RollingChange::kMaxCheckTime, [this] { return seal_restore(host_); }));
        (void)std::remove(old_restore_record(host_.state()).c_str());
        say("restored: all members are ready");
        return {};
    }

    const RecoveryOptions& options_;
    const MasterHost host_;
    std::vector<ClusterNode> nodes_;
    std::map<std::string, NodeReport> reports_;  // by name, from before the restore
    // The record: the restore's ID, and the path and the node of the data that it replaces.
    std::string id_, saved_, saved_on_;
};

}  // namespace

base::Status restore_in_place(const RecoveryOptions& options) {
    TRY(MasterHost host, MasterHost::open(options.host.directory));
    TRY_VOID(host.check_serves_api());
    return InPlaceRestore(options, std::move(host)).run();
}

base::Status end_restore(const MasterHost& host, const RollingOptions& options) {
    return InPlaceRestore({.dry_run = options.dry_run}, host).end(options.resumes);
}

}  // namespace tools
