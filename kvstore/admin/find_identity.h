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
};

// Locks the data directory; Unavailable if another process holds it, even under an earlier name.
// Takes the identity from the data directory, else from the cluster at --join (retrying for 30
// seconds), else from --initial-cluster. The identity is durable when this returns.
base::Result<Identity> find_identity(const IdentityOptions& config);

}  // namespace tools
