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

inline constexpr const char* kPortTimedOut = "Connection timed out";
// It accepts connections and small packets, but no packet as large as the path should carry.
inline constexpr const char* kPortSmallOnly = "full-size packets are lost";
// The name and the resolver's error follow.
inline constexpr const char* kPortUnresolved = "cannot resolve ";

inline bool is_reachable(const std::string& state) {
    return state == kPortOpen || state == kPortLossy || state == kPortSmallOnly;
}

// Whether a packet has come back from that host, even a refusal.
inline bool has_responded(const std::string& state) {
    return is_reachable(state) || state == kPortClosed;
}

// Connects to each HOST:PORT concurrently. Each value is one of the above, or another error. It
// sends data only to those that are also in `full_size`, which must be TLS servers: one segment of
// the largest size, which the other kernel acknowledges even if its server hangs.
std::map<std::string, std::string> probe_ports(const std::vector<std::string>& addresses,
                                               base::Millis timeout,
                                               const std::vector<std::string>& full_size = {});

// The MAC addresses of the other hosts that respond to ARP probes for `ip` within 0.6 s. Empty
// without CAP_NET_RAW, and unless `ip` is an IPv4 address in one of this host's subnets.
std::vector<std::string> claimants_of(const std::string& ip);

// Whether another host on the link of `interface` claims `ip`, which has 4 or 16 bytes. It sends
// ARP probes (RFC 5227) or neighbor solicitations (RFC 4861) for 0.6 s, and needs CAP_NET_RAW.
base::Result<bool> is_claimed_on_link(const std::string& interface, const std::string& ip);

}  // namespace tools
