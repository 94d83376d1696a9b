#pragma once
// By which address others reach this host, where nobody says so.

#include <cstdint>
#include <optional>
#include <string>

namespace tools {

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
