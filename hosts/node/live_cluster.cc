#include "hosts/node/live_cluster.h"

#include <future>
#include <map>

#include "hosts/node/host_store.h"
#include "hosts/system/http_call.h"

namespace tools {

bool is_api_ready(const net::Endpoint& endpoint, base::Millis timeout) {
    const std::string url = "https://" + endpoint.to_string() + "/readyz";
    const net::ClientTls tls{.skip_verify = true};
    auto response = http_call(url, tls, timeout / 2);
    // This one is open to all, and passes without a KMS plugin, but may be out of date.
    if (response && response->status != 200)
        response = http_call(url + "?balancer", tls, timeout / 2);
    return response && response->status == 200;
}

std::set<std::string> remembered_members(const MasterHost& host) {
    const std::vector<std::string> others = host.known_voters();
    std::set<std::string> out(others.begin(), others.end());
    out.insert(host.client_url());
    return out;
}

std::optional<std::string> find_live_cluster(const MasterHost& host,
                                             const std::set<std::string>& client_urls,
                                             base::Millis timeout) {
    std::map<std::string, std::future<bool>> probes;
    std::set<std::string> api_hosts{host.config().value_or(Config()).store.vip};
    for (const std::string& url : client_urls) {
        probes[url] = std::async(std::launch::async, [&] {
            const auto store = host_target(host, {url});
            return store && current_members(store->within(timeout));
        });
        api_hosts.insert(net::Endpoint::parse(url).value_or(net::Endpoint()).host);
    }
    const net::Endpoint own = net::Endpoint::parse(host.api_url()).value_or(net::Endpoint());
    for (const std::string& name : api_hosts) {
        if (name.empty() || name == own.host) continue;
        const net::Endpoint api{name, own.port};
        probes["https://" + api.to_string()] =
            std::async(std::launch::async, is_api_ready, api, timeout);
    }
    for (auto& [url, probe] : probes)
        if (probe.get()) return url;
    return std::nullopt;
}

}  // namespace tools
