#include "hosts/local/port_reservation.h"

#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/ports.h"

namespace tools {

base::Result<std::shared_ptr<PortReservation>> PortReservation::make() {
    constexpr int kAttempts = 100;
    for (int attempt = 0; attempt < kAttempts; ++attempt) {
        TRY(const auto ports, base::free_loopback_ports(1));
        auto claim = base::PlaceInUse::claim("/port " + std::to_string(ports[0]));
        if (!claim) continue;
        auto out = std::make_shared<PortReservation>();
        out->port_ = ports[0];
        out->claim_ = std::move(*claim);
        out->socket_ = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
        const int on = 1;
        if (out->socket_ < 0 ||
            ::setsockopt(out->socket_, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) != 0)
            return base::errno_error(errno, "socket");
        sockaddr_in address{};
        address.sin_family = AF_INET;
        address.sin_port = htons(ports[0]);
        address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
        if (::bind(out->socket_, reinterpret_cast<sockaddr*>(&address), sizeof address) == 0)
            return out;
    }
    return base::unavailable("cannot reserve a free port");
}

PortReservation::~PortReservation() {
    if (socket_ >= 0) ::close(socket_);
}

}  // namespace tools
