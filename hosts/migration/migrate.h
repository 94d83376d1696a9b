#pragma once
// `coxctl migrate`: from a kubeadm control plane with stacked etcd to Coxswain, and back. The
// commands run on every control-plane node, and wait for each other. After a failure or a kill, the
// same command continues. Progress goes to standard error. Blocking; main thread.
//
// 1. One node at a time replaces its stateless pods with `coxswain server`, which runs on etcd.
// 2. Each node restores a snapshot of etcd as a member of the new datastore.
// 3. The nodes fence etcd, add the changes since their snapshots, and start the datastore.
//
// At most one of the two datastores ever accepts writes, because no command removes a fence.

#include <string>

#include "hosts/migration/static_pods.h"
#include "hosts/node/master_host.h"

namespace tools {

struct MigrateOptions {
    // etcd still has the usual ports.
    HostOptions host{.client_port = 2479, .peer_port = 2480};
    std::string kubernetes_dir = kKubernetesDirectory;
    std::string etcdutl = "etcdutl";  // rollback
    bool force = false;               // rollback: although revoked certificates become valid
};

// Prints what carries over, and fails if something blocks. Changes nothing.
base::Status check_migration(const MigrateOptions& options, bool as_json);
base::Status migrate(const MigrateOptions& options);
base::Status roll_back_migration(const MigrateOptions& options);

// For `coxctl init --from-snapshot`: checks the snapshot against kubeadm's files around `pki`, and
// returns the keyring. Changes nothing.
base::Result<hosts::Keyring> adopt_offline(const std::string& snapshot, const std::string& pki,
                                           const MasterHost& host);

}  // namespace tools
