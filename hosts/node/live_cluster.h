#pragma once
// Looks for signs that a cluster has a quorum, although this host is cut off from it or has revoked
// keys. Blocking; any thread.

#include <optional>
#include <set>
#include <string>

#include "hosts/node/master_host.h"

namespace tools {

// Whether the API server or load balancer at `endpoint` is ready. By default, the request has no
// credentials, and the response is not authenticated: use it only to prevent an action.
bool is_api_ready(const net::Endpoint& endpoint, base::Millis timeout,
                  const net::ClientTls& tls = {.skip_verify = true});

// The client URLs of the members that this host's directory names, including its own.
std::set<std::string> remembered_members(const MasterHost& host);

// Returns the one of `client_urls` whose member has a quorum, shares a CA with this host, and
// belongs to `cluster` unless that is 0. All are probed concurrently, for `timeout` at most.
std::optional<std::string> find_quorum(const MasterHost& host,
                                       const std::set<std::string>& client_urls,
                                       base::Millis timeout, std::uint64_t cluster = 0);

// Returns an address that serves with a quorum: a member at one of `client_urls`, its API server,
// or the VIP. All are probed concurrently, for `timeout` at most. `api_tls` is for is_api_ready().
std::optional<std::string> find_live_cluster(const MasterHost& host,
                                             const std::set<std::string>& client_urls,
                                             base::Millis timeout,
                                             const net::ClientTls& api_tls = {.skip_verify = true});

}  // namespace tools
