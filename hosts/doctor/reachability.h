#pragma once
// What the probes of ports say about the members. Pure.

#include <algorithm>

#include "hosts/doctor/facts.h"
#include "hosts/system/network_probes.h"

namespace tools {

inline constexpr const char* kLossCure =
    "Repair the network; ping and ip -s link show where it loses packets.";
inline constexpr const char* kMtuCure =
    "Make that path carry large packets, or lower the MTU of the interfaces at both of its ends.";
inline constexpr const char* kRouteCure =
    "Repair the network between them; ip route get and tcpdump show where the packets end.";

// Empty if that address was not probed.
inline std::string port_state(const Fact<TextByName>& probes, const std::string& address) {
    return probes && probes->contains(address) ? probes->at(address) : "";
}

// The first state that begins with `prefix`, or "".
inline std::string state_like(const Fact<TextByName>& probes, std::string_view prefix) {
    if (probes)
        for (const auto& [address, state] : *probes)
            if (state.starts_with(prefix)) return state;
    return "";
}

inline bool is_blocked(const MemberFacts& from, const std::string& address) {
    const std::string state = port_state(from.links, address);
    return !state.empty() && !is_reachable(state);
}

inline bool is_cut_off(const MemberFacts& from, const MemberFacts& to) {
    return is_blocked(from, to.peer) && is_blocked(from, to.client) &&
           !is_reachable(port_state(from.links, to.api));
}

inline bool is_running(const MemberFacts& m) {
    return m.process || (m.ports && std::ranges::any_of(*m.ports, [](auto& port) {
                             return is_reachable(port.second);
                         }));
}

// Its host is up.
inline bool is_stopped(const MemberFacts& m) {
    return !is_running(m) && port_state(m.ports, m.client) == kPortClosed;
}

inline std::string name_cure(const std::string& host) {
    return "Correct /etc/hosts or DNS on " + host + ", until getent hosts resolves that name.";
}

}  // namespace tools
