#pragma once
// The ports that a LoadBalancer Service must not take from this host. Blocking; any thread.

#include <string>

namespace tools {

// The TCP and UDP ports on which programs listen at `address` or at all addresses, as for the
// annotation api::kHostPorts.
std::string listening_ports(const std::string& address);

}  // namespace tools
