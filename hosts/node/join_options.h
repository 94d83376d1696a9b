#pragma once
// What a host needs to join a cluster, as a control-plane node or as a worker, and how it comes to
// trust that cluster. Blocking; main thread.

#include <functional>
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
    NodeRole role = NodeRole::kServer;
    bool dry_run = false;  // say what would be done
    // A last check before the member is added, with its files written and the cluster's API.
    std::function<base::Status(const MasterHost&, const ApiEndpoint&)> check{};
    // Sets up this host's worker once its node is ready. May be null.
    std::function<base::Status(const MasterHost&)> add_worker{};
};

// `options.api` as a URL with a port.
base::Result<std::string> api_url_of(const JoinOptions& options);
// The API at `options.api`, without credentials, if its CA matches `options.ca_hash`.
base::Result<ApiEndpoint> verify_cluster(const JoinOptions& options);

}  // namespace tools
