// `coxctl migrate rollback`: the nodes fence Coxswain's datastore, and each restores its own copy
// as a member of a new etcd cluster.

#include <filesystem>

#include "base/program.h"
#include "hosts/coordination/put_at.h"
#include "hosts/migration/migrating_node.h"
#include "hosts/node/cluster_keys.h"
#include "hosts/node/host_store.h"
#include "hosts/objects/derived_objects.h"
#include "hosts/operations/recovery.h"
#include "hosts/system/own_address.h"
#include "hosts/system/progress.h"
#include "hosts/system/retry.h"
#include "kvstore/admin/snapshots.h"

namespace tools {

namespace {

constexpr const char* kRollbackCommand = "coxctl migrate rollback";

// Inside etcd's directory, which may be a mount point.
std::string staging_directory(const MigratingNode& node) {
    return node.etcd_pod.value("data-dir") + "/coxswain-rollback";
}

std::string rollback_snapshot(const MasterHost& host) {
    return host.state() + "/rollback.db";
}

Rendezvous::Place etcd_place(const MigratingNode& node) {
    return {node.etcd_pod.value("name"), node.etcd_pod.value("initial-advertise-peer-urls"),
            node.etcd_pod.value("advertise-client-urls")};
}

base::Status check_credentials(const MigratingNode& node, const MasterHost& host) {
    TRY(const hosts::Keyring keyring, host.files().open_keyring());
    if (keyring.secrets.mode != hosts::SecretKeys::Mode::kOff)
        return base::invalid_argument(
            "kube-apiserver lacks the keys for Secrets; run coxctl secrets disable first");
    // An external CA has no private key here.
    TRY(const auto ca, net::parse_certificate(keyring.api_cas().front().pair.certificate));
    TRY(const auto old_ca,
        net::parse_certificate(node.kubeadm.keyring.api_cas().front().pair.certificate));
    if (ca.public_key != old_ca.public_key || keyring.accounts != node.kubeadm.keyring.accounts)
        return base::invalid_argument("the CA was replaced, so kubeadm's files no longer work");
    if (!keyring.revoked.empty() && !node.options.force)
        return base::invalid_argument(
            "kube-apiserver would accept the revoked certificates; add --force to proceed");
    const StaticPod &api = node.kubeadm.api_server, &etcd = node.etcd_pod;
    TRY(const Config config, host.config());
    const std::string key = "encryption-provider-config";
    if (const std::string& ours = config.api.encryption.file; ours != api.value(key)) {
        TRY(const std::string text, ours.empty() ? std::string() : base::read_file(ours));
        if (text != base::read_file(api.value(key)).value_or(""))
            return base::invalid_argument(fmt::format(
                "kube-apiserver could not read all objects: its --{} must have the content of {}",
                key, ours.empty() ? "Coxswain's, which is unset" : ours));
    }
    for (const auto& file : {api.value("tls-cert-file"), api.value("etcd-certfile"),
                             etcd.value("cert-file"), etcd.value("peer-cert-file")}) {
        TRY(const std::string pem, base::read_file(file));
        const auto info = net::parse_certificate(pem);
        if (!info || info->not_after < hosts::Clock::now() + std::chrono::hours(1))
            return base::invalid_argument(file + " has expired; run kubeadm certs renew all");
    }
    return {};
}

base::Status stage_etcd_data(const MigratingNode& node, const MasterHost& host, const Target& store,
                             const Rendezvous::Places& places, std::int64_t min_revision) {
    const std::string file = rollback_snapshot(host), log = host.state() + "/etcdutl.log";
    const auto save = [&]() -> base::Result<kvstore::SnapshotSummary> {
        TRY_VOID(save_snapshot(store, file));
        TRY(const auto snapshot, kvstore::SnapshotFile::open(file));
        TRY(auto saved, snapshot->summary());
        // A member that has just crashed may still be applying its log.
        if (saved.revision >= min_revision) return saved;
        return base::data_loss(fmt::format("{} ends before revision {}", file, min_revision));
    };
    TRY(const auto summary, retry_for(base::Millis(60'000), save));
    std::string members;
    for (const auto& [id, place] : places)
        members += (members.empty() ? "" : ",") + place.name + "=" + place.peer_url;
    std::error_code ignored;
    fs::remove_all(staging_directory(node), ignored);
    const Rendezvous::Place own = etcd_place(node);
    // Members with different revisions get different cluster IDs, and reject each other.
    const auto run = base::run_program(
        {.command = {node.options.etcdutl, "snapshot", "restore", file,
                     "--data-dir=" + staging_directory(node), "--name=" + own.name,
                     "--initial-advertise-peer-urls=" + own.peer_url,
                     "--initial-cluster=" + members,
                     fmt::format("--initial-cluster-token=coxswain-{}", summary.revision)},
         .merges_errors = true});
    if (!run || !run->exit.is_success() ||
        !fs::exists(staging_directory(node) + "/member/snap/db", ignored)) {
        (void)base::write_file_atomic(log, run ? run->output : run.error().message + "\n");
        return base::invalid_argument(
            fmt::format("--etcdutl {} failed, see {}; install the etcdutl of the image {}",
                        node.options.etcdutl, log, node.etcd_pod.image));
    }
    fs::remove(log, ignored);
    return base::sync_directory(staging_directory(node));
}

// Everything that could fail behind the fence is tried before it.
base::Status rehearse(MigratingNode* node, const MasterHost& host, const Target& store,
                      StoreSession& session) {
    TRY_VOID(check_etcd_directories(node->etcd_pod));
    TRY_VOID(check_credentials(*node, host));
    TRY(const auto status, session.call(etcdserverpb::StatusRequest()));
    TRY_VOID(check_disk_space(node->etcd_pod.value("data-dir"), status.dbsize()));
    TRY_VOID(stage_etcd_data(*node, host, store, {{"", etcd_place(*node)}}, 0));
    TRY(const auto source, open_snapshot_source(rollback_snapshot(host), "/registry/"));
    node->kubeadm.blockers.clear();
    TRY_VOID(node->kubeadm.check_objects(*source));
    TRY_VOID(node->kubeadm.verdict());
    TRY(const auto peer, net::Endpoint::parse(etcd_place(*node).peer_url));
    return retry_for(base::Millis(60'000), [&]() -> base::Status {
        if (can_listen(peer.host, peer.port)) return {};
        return base::unavailable("etcd could not listen on " + peer.to_string() +
                                 "; free the port");
    });
}

base::Status restore_etcd(MigratingNode* node) {
    TRY(const MasterHost host, MasterHost::open(node->options.host.directory));
    TRY_VOID(host.start());
    TRY(const Target store, host_target(host, {host.client_url()}));
    StoreSession session(store);
    TRY(const auto rendezvous, Rendezvous::open(session, kRollbackCommand));
    TRY(const auto decided, rendezvous.decision());
    if (decided.empty()) TRY_VOID(rehearse(node, host, store, session));
    TRY(const auto places, rendezvous.wait(etcd_place(*node), Rendezvous::Stage::kReady));
    TRY(const std::int64_t revision, rendezvous.fence());
    say("Coxswain no longer accepts writes");
    TRY_VOID(stage_etcd_data(*node, host, store, places, revision));
    // The server restarts as a standby by itself.
    TRY_VOID(retry_for(kPodTimeout, [&]() -> base::Status {
        TRY(const MasterHost now, MasterHost::open(node->options.host.directory));
        return now.is_standby() ? base::Status() : base::unavailable("Coxswain is still serving");
    }));
    TRY_VOID(node->wait_for_free_ports());
    say("restored etcd's data from {}", rollback_snapshot(host));
    return node->save_step(MigrationStep::kEtcdRestored);
}

base::Status install_etcd_data(const MigratingNode& node) {
    const std::string directory = node.etcd_pod.value("data-dir"), member = directory + "/member";
    const std::string staged = staging_directory(node) + "/member";
    const std::string old = fmt::format("{}.before-rollback-{}", member, std::time(nullptr));
    std::error_code ec;
    if (fs::exists(staged, ec)) {
        if (fs::exists(member, ec)) fs::rename(member, old, ec);
        if (!ec) fs::rename(staged, member, ec);
    }
    if (ec) return base::unavailable("cannot replace " + member + ": " + ec.message());
    fs::remove(staging_directory(node), ec);
    return base::sync_directory(directory);
}

base::Status undo_api_changes(const MigratingNode& node) {
    TRY(const ApiEndpoint api, node.kubeadm.api());
    TRY_VOID(revert_kubeadm_config(api));
    const auto deleted =
        api.call("DELETE", std::string("/apis/rbac.authorization.k8s.io/v1/clusterrolebindings/") +
                               hosts::kAdminGroup);
    return deleted || deleted.error().code == base::Code::kNotFound ? base::Status()
                                                                    : deleted.error();
}

base::Status start_stock_pods(MigratingNode* node) {
    TRY_VOID(install_etcd_data(*node));
    TRY_VOID(node->pods.set_enabled("etcd", true));
    TRY_VOID(node->enable_stateless_pods());
    // A node that lags behind needs the quorum of Coxswain's datastore.
    TRY_VOID(wait_for_all_members(node->etcd, kRollbackCommand));
    // If there is a cluster key, another node has cleaned up and begun a new migration.
    auto txn = deletion_of_prefix("/coxswain/");
    *txn.add_compare() = hosts::put_at(0, kSealedClusterKey, "").compare(0);
    TRY_VOID(retry_for(kPodTimeout, [&] { return commit_txn(*node->session, txn); }));
    if (const auto done = retry_for(base::Millis(10'000), [&] { return undo_api_changes(*node); });
        !done)
        say("set kubernetesVersion in the ConfigMap kubeadm-config to kube-apiserver's, and delete "
            "the ClusterRoleBinding {}: {}",
            hosts::kAdminGroup, done.error().message);
    if (const auto host = MasterHost::open(node->options.host.directory))
        TRY_VOID(keep_cluster_keys(
            *host, fs::path(safety_snapshot_path(*host, "rollback")).replace_extension(), true));
    return node->remove_host();
}

}  // namespace

base::Status check_etcd_directories(const StaticPod& etcd) {
    if (!etcd.value("data-dir").starts_with('/') || !etcd.value("wal-dir").empty())
        return base::invalid_argument("etcd's manifest must have --data-dir and no --wal-dir");
    return {};
}

base::Status roll_back_migration(const MigrateOptions& options) {
    survive_hangup();
    TRY(MigratingNode node, MigratingNode::open(options));
    if (node.step == MigrationStep::kNone && MasterHost::open(options.host.directory))
        return base::invalid_argument("coxctl migrate did not set up this node; use coxctl leave");
    if (node.step == MigrationStep::kMigrated) TRY_VOID(restore_etcd(&node));
    if (node.step == MigrationStep::kEtcdRestored) TRY_VOID(start_stock_pods(&node));
    if (node.step != MigrationStep::kNone) TRY_VOID(undo_replacement(&node));
    say("this node runs kubeadm's control plane");
    return {};
}

}  // namespace tools
