#pragma once
// The ports on which a member serves the etcd v3 API: gRPC, the JSON gateway, health and metrics.

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "kvstore/assembly/running_member.h"
#include "kvstore/server/etcd_service.h"
#include "net/server.h"

namespace kvstore {

struct ClientPort {
    std::string setting;  // the flag or option that names it, for errors
    std::string address;  // host:port, or a URL
    std::optional<net::ServerTls> tls;
    bool only_monitoring = false;  // it serves just the metrics and the health checks
};

struct ClientPortsOptions {
    std::vector<ClientPort> ports;
    EtcdServiceOptions service;
    // Optional. Returns the handler of an HTTP request that the owner serves itself. Store loop.
    std::function<std::optional<base::Awaitable<void>>(const std::shared_ptr<net::Exchange>&,
                                                       StoreMetrics&)>
        own_paths;
    // Optional. Gets the metrics when they begin to exist, and null before they end. Store loop.
    std::function<void(StoreMetrics*)> on_metrics;
};

// Its open() fails with the `setting` of a port that cannot be bound, or has bad TLS files.
std::shared_ptr<MemberService> make_client_ports(ClientPortsOptions options);

}  // namespace kvstore
