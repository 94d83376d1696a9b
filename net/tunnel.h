#pragma once
// HTTP CONNECT tunnels. A tunnel ends in a local socket, so that a TLS connection can run inside
// the TLS connection to the proxy. Loop's thread only. Private to net/.

#include "base/function.h"
#include "net/transport.h"

namespace net {

using TunnelOpened = base::UniqueFunction<void(base::Result<Transport::Socket>)>;

// Two connected Unix sockets, as the type that a Transport takes.
base::Result<std::pair<Transport::Socket, Transport::Socket>> make_socket_pair(
    const Transport::Socket::executor_type& executor);

// Takes over the open connection `proxy`, and requests a tunnel to `target`. Calls `done` once,
// possibly inside this call. To give up, and after an error, the caller ends `proxy`. Otherwise it
// closes with the socket. `authorization` is as in Proxy.
void open_tunnel(const std::shared_ptr<Transport>& proxy,
                 const Transport::Socket::executor_type& executor, const Endpoint& target,
                 const std::string& authorization, TunnelOpened done);

}  // namespace net
