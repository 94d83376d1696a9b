#pragma once
// What the files of a kubeadm control-plane node mean for Coxswain. Blocking; changes nothing.

#include <map>
#include <string>
#include <vector>

#include "hosts/keys/keyring.h"
#include "hosts/migration/static_pods.h"
#include "hosts/node/host_api.h"
#include "kvstore/admin/import.h"

namespace tools {

struct KubeadmNode {
    std::string directory;  // /etc/kubernetes
    StaticPod api_server;
    api::Release release;  // which the migration keeps
    // With kubeadm's CAs, keys, names and settings, and a new CA for the datastore.
    hosts::Keyring keyring;
    std::string own_settings;            // lines of config.yaml that only this node may have
    std::vector<net::Endpoint> listens;  // the API server's endpoint, then the other components'
    std::vector<std::string> files;      // that the settings name
    std::vector<std::string> notes;
    std::vector<std::string> blockers;
    std::map<std::string, std::string> kubelets;  // by version, the name of one Node

    // Fails if a file is unreadable or the keys do not match. `pki`, if set, replaces the directory
    // of the cluster CA in the manifests.
    static base::Result<KubeadmNode> read(const StaticPods& pods, const std::string& pki = {});

    // Each of these adds to `blockers`.
    void check_version(const boost::json::value& running);  // the response of /version
    // Whether the objects belong to this CA, and those in plaintext can be decoded.
    base::Status check_objects(ImportSource& source);
    // The versions of the Nodes that check_objects() has seen.
    void check_kubelets();
    // FailedPrecondition, in one line, if there are blockers.
    base::Status verdict() const;

    // A GET from this node's API server, as an administrator. Fails unless the status is 200.
    base::Result<std::string> get(const std::string& path) const;
    // That API server, with credentials that last five minutes, or kubeadm's if the CA is external.
    base::Result<ApiEndpoint> api() const;
};

// ResourceExhausted unless `directory`, which need not exist, has room to restore such a database.
base::Status check_disk_space(const std::string& directory, std::uint64_t database_bytes);

}  // namespace tools
