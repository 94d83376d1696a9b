#pragma once
// What kubectl exec, attach and port-forward get from a hollow pod: text, or a port of this host.
// By WebSocket (v5 and v4) and SPDY/3.1, as from a kubelet. Loop's thread only.

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "net/server.h"

namespace tools {

// Every command says `text`, reads what it is given, and succeeds. An error when nothing was
// answered.
base::Task<void> run_hollow_command(std::shared_ptr<net::Exchange> exchange, std::string text);

// Where the ports of hollow pods lead.
struct HollowPorts {
    std::optional<std::uint16_t> port;  // of this host, on loopback
    std::string text;                   // without one: what is sent
};
base::Task<void> forward_hollow_ports(std::shared_ptr<net::Exchange> exchange, HollowPorts to);

}  // namespace tools
