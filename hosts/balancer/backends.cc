#include "hosts/balancer/backends.h"

#include <fmt/format.h>

#include <algorithm>

#include "kvstore/proto/rpc.pb.h"

namespace tools {

namespace pb = etcdserverpb;

base::Status add_backends(const MasterHost& host, base::Millis timeout, HaproxyOptions* options) {
    TRY(const auto api, net::Endpoint::parse(host.api_url()));
    TRY(Target store, host_target(host));
    store.timeout = timeout;
    TRY(const auto list, call_at<pb::MemberListResponse>(store, "/etcdserverpb.Cluster/MemberList",
                                                         pb::MemberListRequest()));
    TRY(const Config config, host.config());
    options->proxy_protocol_port = config.api.proxy_protocol_port;
    return add_backends(list, api.port, options);
}

base::Status add_backends(const pb::MemberListResponse& list, std::uint16_t api_port,
                          HaproxyOptions* options) {
    options->with_keepalived = true;
    options->cluster = fmt::format("{:x}", list.header().cluster_id());
    for (const auto& m : list.members()) {
        if (m.peerurls_size() == 0 || m.islearner()) continue;
        TRY(const auto peer, net::Endpoint::parse(m.peerurls(0)));
        options->masters.push_back({m.name().empty() ? fmt::format("{:x}", m.id()) : m.name(),
                                    net::Endpoint{peer.host, api_port}.to_string()});
    }
    std::ranges::sort(options->masters, {}, &NamedHost::name);
    return check_backends(*options);
}

}  // namespace tools
