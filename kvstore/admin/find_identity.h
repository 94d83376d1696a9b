#pragma once
// Determines a member's ID and cluster ID at start-up. Blocking; main thread.

#include <optional>
#include <string>
#include <vector>

#include "kvstore/admin/identity.h"
#include "net/client.h"

namespace tools {

// The values of the flags of the same names.
struct IdentityOptions {
    std::string name;
    std::string data_dir;
    std::string cluster_token;
    std::string advertise_peer;  // never empty
    std::vector<std::string> initial_cluster;
    std::vector<std::string> join;
    std::string join_user;
    std::optional<net::ClientTls> join_tls;  // nullopt: plain text
    // Set on a host that coxctl has set up: its KnownPeers. Such a member never founds a cluster.
    std::string peers_file;
    std::optional<net::ClientTls> peer_tls;  // nullopt: plain text
    // Peer URLs of a running cluster to join. They are asked if `join` is empty or gives no result.
    std::vector<std::string> join_peers;
};

// Locks the data directory; Unavailable if another process holds it, even under an earlier name.
// Takes the identity from the data directory, else from the cluster at the known peers or --join
// (retrying for 30 seconds), else from the cluster that the peers in --initial-cluster already
// form, else from that flag itself. The identity is durable when this returns.
base::Result<Identity> find_identity(const IdentityOptions& config);

// Whether a member that is still founding a cluster as `founder` should start again, because peers
// that did not respond to find_identity() turn out to have one. Any thread.
bool has_founded_in_vain(const IdentityOptions& config, const Identity& founder);

// Prepares an empty data directory, so that the next start in it founds a cluster.
base::Status found_cluster(const IdentityOptions& config);

}  // namespace tools
