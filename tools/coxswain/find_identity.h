#pragma once
// Determines a member's ID and cluster ID at start-up. Blocking; main thread.

#include <string>

#include "kvstore/admin/identity.h"
#include "tools/coxswain/config.h"

namespace tools {

// Locks the data directory; Unavailable if another process holds it, even under an earlier name.
// Takes the identity from the data directory, else from the cluster at --join (retrying for 30
// seconds), else from --initial-cluster. The identity is durable when this returns.
base::Result<Identity> find_identity(const Config& config);

// The peer URL that this member advertises.
std::string advertised_peer(const Config& config);

}  // namespace tools
