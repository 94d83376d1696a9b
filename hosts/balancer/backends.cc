#include "hosts/balancer/backends.h"

#include <fmt/format.h>

#include <algorithm>

namespace tools {

base::Status add_backends(const MasterHost& host, base::Millis timeout, HaproxyOptions* options) {
    TRY(const auto api, net::Endpoint::parse(host.api_url()));
    TRY(const Target store, host_target(host));
    TRY(const Membership list, known_members(store.within(timeout)));
    TRY(const Config config, host.config());
    options->proxy_protocol_port = config.api.proxy_protocol_port;
    return add_backends(list, api.port, options);
}

base::Status add_backends(const Membership& list, std::uint16_t api_port, HaproxyOptions* options) {
    options->with_keepalived = true;
    options->cluster = fmt::format("{:x}", list.cluster_id);
    for (const ClusterNode& node : list.nodes) {
        if (node.peer_url.empty() || !node.serves_api()) continue;
        TRY(const auto peer, net::Endpoint::parse(node.peer_url));
        options->masters.push_back({node.name, net::Endpoint{peer.host, api_port}.to_string()});
    }
    std::ranges::sort(options->masters, {}, &NamedHost::name);
    return check_backends(*options);
}

}  // namespace tools
