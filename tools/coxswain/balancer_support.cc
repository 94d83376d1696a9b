#include "api/ip.h"
#include "base/clock.h"
#include "hosts/balancer/backends.h"
#include "hosts/balancer/haproxy_sync.h"
#include "hosts/node/host_store.h"
#include "kvstore/admin/known_peers.h"
#include "tools/coxswain/api_role.h"

namespace tools {
namespace {

// Returns false unless `text` is an IP address or a CIDR.
bool add_network(const std::string& text, std::vector<api::WrittenNetwork>* networks) {
    const auto ip = api::read_ip(text);
    const auto network =
        ip ? api::WrittenNetwork{ip->address, ip->address.bits()} : api::read_cidr(text);
    if (network) networks->push_back(*network);
    return network.has_value();
}

struct BalancerAddresses {
    std::vector<api::WrittenNetwork> configured;
    std::string peers_file;  // unless empty, the members that it lists are load balancers too
    std::vector<api::WrittenNetwork> all;
    base::SteadyTime valid_until;

    bool operator()(const std::string& text) {
        if (const auto now = base::steady_now(); now >= valid_until) {
            valid_until = now + std::chrono::seconds(1);
            all = configured;
            const KnownPeers peers = read_known_peers(peers_file).value_or(KnownPeers());
            for (const auto& url : peers.client_urls)
                if (const auto peer = net::Endpoint::parse(url)) add_network(peer->host, &all);
        }
        const auto ip = api::read_ip(text);
        return ip && std::ranges::any_of(all, [&](auto& one) { return one.holds(ip->address); });
    }
};

}  // namespace

base::Status configure_proxy_protocol(const Config& config, net::ServerOptions* http) {
    BalancerAddresses balancers;
    for (const auto& source : config.api.proxy_protocol_sources)
        if (!add_network(source, &balancers.configured))
            return base::invalid_argument("--proxy-protocol-sources: " + source +
                                          " is not an IP address or a CIDR");
    http->proxy_protocol_port = config.api.proxy_protocol_port;
    if (http->proxy_protocol_port == 0) {
        if (balancers.configured.empty()) return {};
        return base::invalid_argument("--proxy-protocol-sources requires --proxy-protocol-port");
    }
    std::vector<std::string> taken = config.store.listen_client;
    taken.insert(taken.end(), {config.api.listen_api, config.store.listen_peer});
    for (const std::string& address : taken)
        if (const auto other = net::Endpoint::parse(address);
            other && other->port == http->proxy_protocol_port)
            return base::invalid_argument("--proxy-protocol-port is already used by " + address);
    if (!config.store.vip.empty() && !config.host_dir.empty()) {
        add_network(http->address, &balancers.configured);
        balancers.peers_file = host_files(config).path(kKnownPeersFile);
    }
    if (balancers.configured.empty())
        return base::invalid_argument(
            "--proxy-protocol-port requires --proxy-protocol-sources or --vip");
    http->is_balancer = std::move(balancers);
    return {};
}

base::Awaitable<void> serve_backends(const Config* config, StoreRole* member,
                                     kvstore::Client* store,
                                     std::shared_ptr<net::Exchange> exchange) {
    const auto peer = exchange->peer();
    if (!peer || !peer->verified || std::ranges::count(peer->organizations, kBalancerGroup) == 0)
        co_return exchange->respond(
            net::Response::of(403, "a valid client certificate of the group " +
                                       std::string(kBalancerGroup) + " is required"));
    // After a linearizable read, this member's list is current.
    if (const auto read = co_await store->range(hosts::range_of(kBackendsPath)); !read)
        co_return exchange->respond(net::Response::of(503, read.error().message));
    const auto list = co_await member->members();
    const auto api = net::Endpoint::parse(config->api.listen_api).value();
    HaproxyOptions options{.proxy_protocol_port = config->api.proxy_protocol_port};
    const base::Status done = list ? add_backends(*list, api.port, &options) : list.error();
    exchange->respond(done ? net::Response::of(200, encode_backends(options), "application/json")
                           : net::Response::of(503, done.error().message));
}

}  // namespace tools
