#pragma once
// By which address others reach this host, where nobody says so.

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"

namespace tools {

// An address of one of this host's interfaces.
struct InterfaceAddress {
    std::string interface;  // may end with an alias, as in eth0:1
    std::string ip;         // as ip_bytes() returns it
    std::string mask;       // in the same form
    unsigned flags = 0;     // of the interface, such as IFF_UP
};
// Also those of interfaces that are down.
base::Result<std::vector<InterfaceAddress>> interface_addresses();
// The 4 or 16 bytes of an IP address, or "" for any other text.
std::string ip_bytes(const std::string& text);

// True for "0.0.0.0" and "::", to listen on every address.
bool is_everywhere(const std::string& host);
// False for an IP address that no interface has; true for names, too: who knows where they lead.
bool may_be_own(const std::string& host);
// That of the interface with the default route; without one, the first that is not loopback's.
// IPv4 goes first. Nothing: there is none.
std::optional<std::string> own_address();
// That from which packets to `url` would leave.
std::optional<std::string> address_towards(const std::string& url);
// What a server listens on that others reach by `host`: the address itself, or for a name every
// address of its family.
std::string listen_address(const std::string& host);
// Whether nobody listens there now.
bool can_listen(const std::string& address, std::uint16_t port);

}  // namespace tools
