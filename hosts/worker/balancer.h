#pragma once
// LoopbackBalancer: spreads the API connections of a worker's programs over the ready members. When
// a member fails and another is ready, it closes that member's connections, so that the clients
// reconnect at once. It forwards TCP on its own thread. Call it from one other thread.

#include <memory>
#include <vector>

#include "net/tls.h"

namespace tools {

// The address on which a client reaches the balancer: 127.0.0.N. The dials of each named program
// pass a DialGate. Any other client connects as often as it likes.
enum class Entrance : std::uint8_t { kAnyClient = 1, kKubelet, kKubeProxy, kCoreDns, kEnd };

// The API servers' certificates have only 127.0.0.1, so a client must expect that name.
std::string balancer_url(Entrance entrance, std::uint16_t port);

class LoopbackBalancer {
  public:
    // `tls` is for the health checks.
    static base::Result<std::unique_ptr<LoopbackBalancer>> start(std::uint16_t port,
                                                                 const net::ClientTls& tls);
    virtual ~LoopbackBalancer() = default;

    // Each as HOST:PORT.
    void set_servers(const std::vector<std::string>& servers) { set_servers(servers, ""); }
    // `last_resort` gets connections only while it is ready and none of `servers` is.
    virtual void set_servers(const std::vector<std::string>& servers,
                             const std::string& last_resort) = 0;
};

}  // namespace tools
