#pragma once
// The facts that only a process on this host can get. Blocking; any thread.

#include "hosts/doctor/facts.h"

namespace tools {

// For a server that does not respond. It also checks config.yaml unless `is_quick`.
OwnServer inspect_own_server(const MasterHost& host, bool is_quick);

// Adds the claims to addresses and the firewall's rules, if a connection has failed or the VIP does
// not have one holder. That takes 0.6 s.
void inspect_own_network(Facts* facts);

}  // namespace tools
