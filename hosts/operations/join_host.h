#pragma once
// Makes this host a master of a cluster that runs, or its standby. Blocking; main thread.

#include <string>

#include "hosts/node/host_api.h"

namespace tools {

struct JoinOptions {
    HostOptions host;
    std::string api;       // host:port of any master's API
    std::string token;     // that admits this host
    std::string ca_hash;   // digest of the cluster's authority
    std::string replaces;  // a master that is gone, whose place this one takes; "": none
    bool force = false;    // replace it even if it responds
    // Follows the store without a vote, and serves nobody.
    bool standby = false;
    bool dry_run = false;  // say what would be done
    // A last check before the member is added, with its files written and the cluster's API.
    std::function<base::Status(const MasterHost&, const ApiEndpoint&)> check{};
};

// The API at `options.api`, without credentials, if its CA matches `options.ca_hash`.
base::Result<ApiEndpoint> verify_cluster(const JoinOptions& options);

// When it serves, or the standby follows. A refusal leaves nothing on the host but what it needs to
// ask again with the same token.
base::Status join_host(const JoinOptions& options);

}  // namespace tools
