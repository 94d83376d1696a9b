#pragma once
// What this host can reach. Blocking; any thread.

#include <map>
#include <string>
#include <vector>

#include "base/loop.h"
#include "base/result.h"

namespace tools {

inline constexpr const char* kPortOpen = "open";
inline constexpr const char* kPortClosed = "Connection refused";
inline constexpr const char* kPortLossy = "packet loss";  // only a later attempt has connected

inline bool is_reachable(const std::string& state) {
    return state == kPortOpen || state == kPortLossy;
}

// Connects to each HOST:PORT concurrently, and sends nothing. Each value is one of the above, or
// another error.
std::map<std::string, std::string> probe_ports(const std::vector<std::string>& addresses,
                                               base::Millis timeout);

// Whether another host on the link of `interface` claims `ip`, which has 4 or 16 bytes. It sends
// ARP probes (RFC 5227) or neighbor solicitations (RFC 4861) for 0.6 s, and needs CAP_NET_RAW.
base::Result<bool> is_claimed_on_link(const std::string& interface, const std::string& ip);

}  // namespace tools
