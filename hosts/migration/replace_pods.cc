// The first stage of a migration: `coxswain server` takes the place of the stateless pods.

#include "base/random.h"
#include "base/seal.h"
#include "base/sha256.h"
#include "hosts/coordination/put_at.h"
#include "hosts/keys/join.h"
#include "hosts/migration/migrating_node.h"
#include "hosts/system/progress.h"

namespace tools {
namespace {

// Below kMigrationPrefix.
constexpr const char* kTurnKey = "turn";        // the etcd member whose API server may be down
constexpr const char* kNodesPrefix = "nodes/";  // by etcd member, the names of Coxswain's nodes
// Load balancers need several health checks to use a server again.
constexpr base::Millis kBalancerRise{5000};

std::string migration_key(const std::string& name) {
    return kMigrationPrefix + name;
}

std::string node_record(const MigratingNode& node) {
    return kNodesPrefix + node.etcd_pod.value("name") + "/";
}

// The turn has no lease: after a kill, the holder's API server may stay down.
base::Status take_turn(const MigratingNode& node) {
    const std::string own = node.etcd_pod.value("name");
    for (std::string reported;; std::this_thread::sleep_for(base::Millis(250))) {
        TRY(auto keys, read_prefix(*node.session, kMigrationPrefix));
        const std::string holder = keys[kTurnKey].value();
        if (holder == own) break;
        if (holder.empty())
            TRY_VOID(commit_txn(*node.session, hosts::put_at(0, migration_key(kTurnKey), own)));
        else if (holder != std::exchange(reported, holder))
            say("waiting until {} has replaced its API server", holder);
    }
    return {};
}

base::Status release_turn(const MigratingNode& node) {
    TRY(const auto list, node.session->call(etcdserverpb::MemberListRequest()));
    if (list.members_size() > 1) std::this_thread::sleep_for(kBalancerRise);
    TRY_VOID(commit_txn(*node.session, deletion_of_prefix(migration_key(kTurnKey))));
    return {};
}

// Creates the cluster's keyring in etcd, or adds this node's names to it. Returns the cluster key.
base::Result<std::string> share_keyring(const MigratingNode& node, const std::string& name,
                                        hosts::Keyring* keyring) {
    const hosts::Keyring& own = node.kubeadm.keyring;
    const std::string secret = base::sha256(own.api_cas().front().pair.key + own.accounts);
    TRY(auto keys, read_prefix(*node.session, kMigrationPrefix));
    TRY(auto stored, read_prefix(*node.session, std::string(hosts::kKeyringKey)));
    for (const auto& [key, kv] : keys)
        if (key.starts_with(kNodesPrefix) && key != node_record(node) && kv.value() == name)
            return base::invalid_argument("another node is named " + name + "; choose a --name");
    base::Result<std::string> cluster_key = base::random_bytes(base::kSealKeyBytes);
    *keyring = own;
    if (stored.contains("")) {
        TRY(auto shared, read_prefix(*node.session, kSealedClusterKey));
        cluster_key = base::unseal(secret, shared[""].value());
        if (!cluster_key)
            return base::invalid_argument(
                "ca.key or sa.key differs from that of the first migrated node; copy them here");
        TRY(*keyring, hosts::open_keyring(stored[""].value(), *cluster_key));
        TRY(const Spec first, spec_from_lines(keyring->settings));
        TRY(const api::Release release, release_of(first));
        if (release != node.kubeadm.release)
            return base::invalid_argument(
                fmt::format("the first migrated node has Kubernetes {}, and this one {}; roll "
                            "back, and finish kubeadm's upgrade first",
                            release.text(), node.kubeadm.release.text()));
        if (keyring->front_proxy.empty() != own.front_proxy.empty())
            return base::invalid_argument("front-proxy-ca.key must be on all nodes, or on none");
        for (const auto& one : own.names)
            if (std::ranges::count(keyring->names, one) == 0) keyring->names.push_back(one);
    }
    TRY(const std::string sealed, hosts::seal_keyring(*keyring, *cluster_key));
    TRY(const std::string sealed_key, base::seal(secret, *cluster_key));
    auto txn = hosts::put_at(stored[""].mod_revision(), hosts::kKeyringKey, sealed);
    *txn.add_success() = hosts::put_at(0, kSealedClusterKey, sealed_key).success(0);
    *txn.add_success() = hosts::put_at(0, migration_key(node_record(node)), name).success(0);
    TRY(const bool is_stored, commit_txn(*node.session, txn));
    if (!is_stored) return base::unavailable("the keyring has changed; run the command again");
    return cluster_key;
}

base::Status write_host_files(const MigratingNode& node, const MasterHost& host) {
    hosts::Keyring keyring;
    TRY(const std::string cluster_key, share_keyring(node, host.name(), &keyring));
    keyring.settings = node.kubeadm.keyring.settings;
    return host.write(keyring, cluster_key, node.own_settings());
}

base::Status start_on_etcd(MigratingNode* node) {
    TRY_VOID(node->save_step(MigrationStep::kReplacingPods));
    TRY(const MasterHost host, MasterHost::open(node->options.host.directory));
    if (!host.runs()) {
        TRY_VOID(host.configure_service());
        say("stopping kube-apiserver, kube-controller-manager and kube-scheduler");
        for (const char* name : kStatelessPods)
            TRY_VOID(node->pods.set_enabled(name, false));
        TRY_VOID(node->wait_for_free_ports());
        TRY_VOID(host.start());
    }
    TRY_VOID(host.wait_ready(base::Millis(120'000)));
    // As a client that has only kubeadm's CA.
    TRY_VOID(node->kubeadm.get("/readyz"));
    say("Coxswain serves {} from etcd", host.api_url());
    return {};
}

}  // namespace

base::Status replace_stateless_pods(MigratingNode* node) {
    if (node->step == MigrationStep::kWritingFiles) TRY_VOID(undo_replacement(node));
    base::Status done;
    if (node->step == MigrationStep::kNone) {
        TRY_VOID(node->check_cluster());
        TRY_VOID(node->kubeadm.verdict());
        std::vector<std::string> warnings;
        TRY_VOID(in_context(rehearse_migration(node, &warnings), "the rehearsal failed"));
        for (const std::string& warning : warnings)
            say("warning: {}", warning);
        TRY_VOID(node->kubeadm.verdict());
        TRY(const MasterHost host, node->plan_host());
        TRY_VOID(node->save_step(MigrationStep::kWritingFiles));
        TRY_VOID(take_turn(*node));
        done = write_host_files(*node, host);
    }
    TRY_VOID(take_turn(*node));
    if (done) done = start_on_etcd(node);
    if (!done) {
        say("{}", done.error().message);
        TRY_VOID(undo_replacement(node));
        return base::Error(done.error().code, "the migration of this node failed and was undone");
    }
    TRY_VOID(release_turn(*node));
    return node->save_step(MigrationStep::kOnEtcd);
}

base::Status undo_replacement(MigratingNode* node) {
    TRY(const auto rendezvous, Rendezvous::open(*node->session, "coxctl migrate"));
    TRY(const bool is_withdrawn, rendezvous.withdraw());
    if (!is_withdrawn)
        return failed_precondition("the cut-over has begun; complete it with coxctl migrate first");
    TRY_VOID(node->save_step(MigrationStep::kUndoing));
    TRY_VOID(take_turn(*node));
    if (const auto host = MasterHost::open(node->options.host.directory); host && host->runs())
        TRY_VOID(host->stop());
    TRY_VOID(node->enable_stateless_pods());
    StoreSession& etcd = *node->session;
    TRY_VOID(commit_txn(etcd, deletion_of_prefix(migration_key(node_record(*node)))));
    TRY(const auto others, read_prefix(etcd, migration_key(kNodesPrefix)));
    if (others.empty())
        TRY_VOID(commit_txn(etcd, deletion_of_prefix("/coxswain/")));
    else
        TRY_VOID(release_turn(*node));
    return node->remove_host();
}

}  // namespace tools
