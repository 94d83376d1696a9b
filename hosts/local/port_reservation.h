#pragma once
// PortReservation: a free loopback port that no other process chooses while this exists. A server
// that sets SO_REUSEADDR can listen on it meanwhile, so the port is never free in between.

#include <cstdint>
#include <memory>

#include "base/file.h"

namespace tools {

class PortReservation {
  public:
    // Unavailable if no port is free.
    static base::Result<std::shared_ptr<PortReservation>> make();
    ~PortReservation();

    std::uint16_t port() const { return port_; }

  private:
    std::uint16_t port_ = 0;
    int socket_ = -1;                          // bound, but not listening
    std::unique_ptr<base::PlaceInUse> claim_;  // since two such sockets can share a port
};

}  // namespace tools
