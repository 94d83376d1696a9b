#pragma once
// What an API server offers its load balancers: the PROXY protocol, and the list of backends.

#include "net/server.h"
#include "tools/coxswain/store_role.h"

namespace tools {

// Applies the --proxy-protocol flags to the API's listener. InvalidArgument names the flag.
base::Status configure_proxy_protocol(const Config& config, net::ServerOptions* http);

// Serves kBackendsPath (hosts/balancer/haproxy_sync.h), on the loop of `store`. The pointers
// outlive the call.
base::Awaitable<void> serve_backends(const Config* config, StoreRole* member,
                                     kvstore::Client* store,
                                     std::shared_ptr<net::Exchange> exchange);

}  // namespace tools
