#pragma once
// Clients of a load balancer whose host has died wait for answers that nobody will send: a request
// that the host had taken is not sent again, and who watches sends nothing. When the address has
// moved to this host, a packet from it makes each of them say where its connection stands; the
// kernel here knows of none, says so, and the client dials anew. HAProxy tells its peer which
// connections there are (hosts/balancer/haproxy.h).

#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "net/http.h"

namespace tools {

struct ClientConnection {
    net::Endpoint address;  // the one that moves
    net::Endpoint client;
    friend bool operator==(const ClientConnection&, const ClientConnection&) = default;
};

// From what HAProxy answers to `show table`: those that it has not itself. Lines that are none are
// left out.
std::vector<ClientConnection> others_connections(std::string_view table);

// A TCP header that no connection expects, with its checksum; empty when the addresses are none.
std::string waking_segment(const ClientConnection& connection);

// How many connections there were. Takes a second: the network may not know yet that the address
// has moved. `socket`: HAProxy's. Needs the right to send raw packets.
base::Result<std::size_t> wake_clients(const std::string& socket);

}  // namespace tools
