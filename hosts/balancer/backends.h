#pragma once
// The API servers of a cluster, as the backends of its load balancers. Blocking; any thread.

#include "hosts/balancer/haproxy.h"
#include "hosts/node/host_store.h"

namespace tools {

// Sets the cluster's ID and the voters' API servers, as this node's member knows them.
base::Status add_backends(const MasterHost& host, base::Millis timeout, HaproxyOptions* options);
// The same for the voters of `list`, without the port of the PROXY protocol. Pure.
base::Status add_backends(const Membership& list, std::uint16_t api_port, HaproxyOptions* options);

}  // namespace tools
