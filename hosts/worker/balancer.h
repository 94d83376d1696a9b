#pragma once
// LoopbackBalancer: spreads the API connections of a worker's programs over the ready members. When
// a member fails and another is ready, it closes that member's connections, so that the clients
// reconnect at once. It forwards TCP on its own thread. Call it from one other thread.

#include <memory>
#include <vector>

#include "net/tls.h"

namespace tools {

class LoopbackBalancer {
  public:
    // `tls` is for the health checks.
    static base::Result<std::unique_ptr<LoopbackBalancer>> start(std::uint16_t port,
                                                                 const net::ClientTls& tls);
    virtual ~LoopbackBalancer() = default;

    // Each as HOST:PORT.
    virtual void set_servers(const std::vector<std::string>& servers) = 0;
};

}  // namespace tools
