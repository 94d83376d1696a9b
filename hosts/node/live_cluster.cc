#include "hosts/node/live_cluster.h"

#include <future>
#include <map>

#include "hosts/node/host_store.h"
#include "hosts/system/http_call.h"

namespace tools {

namespace {

std::optional<std::string> first_success(std::map<std::string, std::future<bool>>* probes) {
    for (auto& [url, probe] : *probes)
        if (probe.get()) return url;
    return std::nullopt;
}

}  // namespace

bool is_api_ready(const net::Endpoint& endpoint, base::Millis timeout, const net::ClientTls& tls) {
    const std::string url = "https://" + endpoint.to_string() + "/readyz";
    // A server that cannot decrypt some objects still serves the others.
    auto response = http_call(
        url + "?exclude=kms-providers&exclude=informer-sync&exclude=poststarthook/bootstrap", tls,
        timeout / 2);
    // This one is open to all, but may be out of date.
    if (response && response->status / 100 == 4)
        response = http_call(url + "?balancer", tls, timeout / 2);
    return response && response->status == 200;
}

std::set<std::string> remembered_members(const MasterHost& host) {
    const std::vector<std::string> others = host.known_voters();
    std::set<std::string> out(others.begin(), others.end());
    out.insert(host.client_url());
    return out;
}

std::optional<std::string> find_quorum(const MasterHost& host,
                                       const std::set<std::string>& client_urls,
                                       base::Millis timeout, std::uint64_t cluster) {
    std::map<std::string, std::future<bool>> probes;
    for (const std::string& url : client_urls)
        probes[url] = std::async(std::launch::async, [&] {
            const auto store = host_target(host, {url});
            const auto list = store ? current_members(store->within(timeout)) : store.error();
            return list && (cluster == 0 || list->cluster_id == cluster);
        });
    return first_success(&probes);
}

std::optional<std::string> find_live_cluster(const MasterHost& host,
                                             const std::set<std::string>& client_urls,
                                             base::Millis timeout, const net::ClientTls& api_tls) {
    std::map<std::string, std::future<bool>> probes;
    std::set<std::string> api_hosts{host.config().value_or(Config()).store.vip};
    for (const std::string& url : client_urls)
        api_hosts.insert(net::Endpoint::parse(url).value_or(net::Endpoint()).host);
    const net::Endpoint own = net::Endpoint::parse(host.api_url()).value_or(net::Endpoint());
    for (const std::string& name : api_hosts) {
        if (name.empty() || name == own.host) continue;
        const net::Endpoint api{name, own.port};
        probes["https://" + api.to_string()] =
            std::async(std::launch::async, is_api_ready, api, timeout, api_tls);
    }
    const auto member = find_quorum(host, client_urls, timeout);
    return member ? member : first_success(&probes);
}

}  // namespace tools
