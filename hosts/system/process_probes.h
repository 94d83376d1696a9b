#pragma once
// What /proc shows about the processes of this host. Another user's are visible only to root.
// Blocking; any thread.

#include <cstdint>
#include <string>
#include <vector>

namespace tools {

struct PortHolder {
    int pid = 0;
    std::string name;

    std::string text() const;  // such as "nginx (pid 7)"
};

// The processes that listen on this TCP or UDP port. If `host` is an IP address, they listen at
// that address or at all addresses.
std::vector<PortHolder> holders_of_port(std::uint16_t port, const std::string& host);

// The TCP and UDP ports on which programs listen at `address` or at all addresses, as for the
// annotation api::kHostPorts. A LoadBalancer Service must not take them from this host.
std::string listening_ports(const std::string& address);

// If `error` says that an address is in use, it gets the names of those who use that port.
std::string with_port_holders(std::string error);

// Why a process cannot work, as a predicate such as "is stopped by a signal", or "".
std::string process_trouble(int pid);

}  // namespace tools
