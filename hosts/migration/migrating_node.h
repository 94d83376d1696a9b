#pragma once
// This node during a migration: kubeadm's files, its etcd member, and how far the commands have
// come. While it exists, no other command migrates the node. Blocking; main thread.

#include <memory>

#include "base/file.h"
#include "hosts/migration/kubeadm_node.h"
#include "hosts/migration/migrate.h"
#include "hosts/migration/rendezvous.h"

namespace tools {

// A kubelet may notice a manifest after 20 s, and then has to pull an image or await a shutdown.
inline constexpr base::Millis kPodTimeout{300'000};

// Until the cut-over, etcd holds the cluster key, sealed with keys that only kubeadm's nodes have.
inline constexpr const char* kSealedClusterKey = "/coxswain/migration/cluster-key";

// Stored as a number.
enum class MigrationStep : std::uint8_t {
    kNone,
    kWritingFiles,  // the host directory may be incomplete
    kReplacingPods,
    kOnEtcd,  // until the cut-over is complete
    kMigrated,
    kUndoing,       // a rollback before the cut-over
    kEtcdRestored,  // a rollback after it: etcd's new data is complete
};

struct MigratingNode {
    MigrateOptions options;
    MigrationStep step = MigrationStep::kNone;
    StaticPods pods{""};
    KubeadmNode kubeadm;
    StaticPod etcd_pod;
    Target etcd;
    std::unique_ptr<StoreSession> session;  // with `etcd`
    std::unique_ptr<base::PlaceInUse> lock;

    static base::Result<MigratingNode> open(const MigrateOptions& options);

    base::Status save_step(MigrationStep next);
    HostOptions host_options() const;
    base::Result<MasterHost> plan_host() const;
    // The lines of config.yaml that only this node has, while it serves from etcd.
    std::string own_settings() const;
    // Adds to kubeadm.blockers.
    base::Status check_cluster();
    // Until neither the stateless pods nor Coxswain listen on their ports.
    base::Status wait_for_free_ports() const;
    // Returns when kube-apiserver is ready.
    base::Status enable_stateless_pods() const;
    // Stops Coxswain, and removes its data and its host directory.
    base::Status remove_host();
};

// The first stage of migrate(), and its reverse.
base::Status replace_stateless_pods(MigratingNode* node);
base::Status undo_replacement(MigratingNode* node);

// Whether a rollback could restore this member's data.
base::Status check_etcd_directories(const StaticPod& etcd);

// Runs Coxswain's datastore and API server on a temporary copy of etcd's data, on loopback, and
// tries the objects, the kubeconfigs, the webhooks and the way back. It adds to kubeadm.blockers
// and to `warnings`. An error means that it could not try them all.
base::Status rehearse_migration(MigratingNode* node, std::vector<std::string>* warnings);

}  // namespace tools
