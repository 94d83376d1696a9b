#pragma once
// Tunnels through a Konnectivity server in gRPC mode. As in upstream's client, each tunnel has its
// own connection, with one stream of ProxyService. Loop's thread only. Private to net/.

#include "net/tunnel.h"

namespace net {

// As open_tunnel(). Closing `proxy` also ends the server's connection to `target`.
void open_konnectivity_tunnel(const std::shared_ptr<Transport>& proxy,
                              const Transport::Socket::executor_type& executor,
                              const Endpoint& target, TunnelOpened done);

}  // namespace net
