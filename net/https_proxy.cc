#include "net/https_proxy.h"

#include <boost/algorithm/string.hpp>
#include <boost/asio/ip/address.hpp>
#include <boost/asio/ip/network_v4.hpp>
#include <boost/asio/ip/network_v6.hpp>

#include "base/bytes.h"
#include "base/log.h"
#include "net/client.h"

namespace net {
namespace {

namespace ip = boost::asio::ip;

std::optional<ip::address> unmapped_ip(const std::string& text) {
    boost::system::error_code ec;
    ip::address out = ip::make_address(text, ec);
    if (ec) return {};
    if (out.is_v4() || !out.to_v6().is_v4_mapped()) return out;
    return ip::make_address_v4(ip::v4_mapped, out.to_v6());
}

bool cidr_holds(const std::string& cidr, const ip::address& address) {
    boost::system::error_code ec;
    const auto holds = [&]<class Network>(const Network& network, const auto& one) {
        return !ec && Network(one, network.prefix_length()).network() == network.network();
    };
    return address.is_v4() ? holds(ip::make_network_v4(cidr, ec), address.to_v4())
                           : holds(ip::make_network_v6(cidr, ec), address.to_v6());
}

// Both are in lower case.
bool exempts(std::string entry, const Endpoint& target) {
    if (entry == "*") return true;
    if (const auto with_port = Endpoint::parse(entry); with_port && entry.find('/') == entry.npos) {
        if (with_port->port != target.port) return false;
        entry = with_port->host;
    }
    if (const auto address = unmapped_ip(target.host))
        return unmapped_ip(entry) == address || cidr_holds(entry, *address);
    if (entry.starts_with("*.")) entry.erase(0, 1);
    if (entry.starts_with('.')) return target.host.ends_with(entry);
    return !entry.empty() && ("." + target.host).ends_with("." + entry);
}

bool needs_proxy(const std::vector<std::string>& no_proxy, const ClientOptions& client) {
    const Endpoint target{boost::to_lower_copy(client.endpoint.host), client.endpoint.port};
    const auto address = unmapped_ip(target.host);
    if (!client.tls || target.host == "localhost" || (address && address->is_loopback()))
        return false;
    return std::ranges::none_of(
        no_proxy, [&](const auto& entry) { return exempts(boost::trim_copy(entry), target); });
}

}  // namespace

HttpsProxySettings HttpsProxySettings::or_environment() const {
    HttpsProxySettings out = *this;
    for (const auto& [field, name] : {std::pair(&out.url, "HTTPS_PROXY"),
                                      {&out.url, "https_proxy"},
                                      {&out.no_proxy, "NO_PROXY"},
                                      {&out.no_proxy, "no_proxy"}})
        if (const char* value = std::getenv(name); value != nullptr && field->empty())
            *field = value;
    if (const auto valid = out.proxy(); !valid && url.empty()) {
        LOG_WARN("net", "ignoring HTTPS_PROXY: {}", valid.error().message);
        out.url.clear();
    }
    return out;
}

base::Result<std::shared_ptr<const Proxy>> HttpsProxySettings::proxy() const {
    if (url.empty()) return std::shared_ptr<const Proxy>();
    const std::string whole = url.find("://") == url.npos ? "http://" + url : url;
    const std::size_t begin = whole.find("://") + 3;
    const std::string scheme = boost::to_lower_copy(whole.substr(0, begin));
    const std::string authority = whole.substr(begin, whole.find_first_of("/?#", begin) - begin);
    const std::size_t at = authority.rfind('@');
    const auto endpoint = Endpoint::parse(scheme + authority.substr(at + 1));
    const auto user = percent_decode(at == authority.npos ? "" : authority.substr(0, at));
    if (!endpoint || !user)
        return base::invalid_argument("expected http[s]://[USER:PASSWORD@]HOST[:PORT]");
    Proxy out{*endpoint};
    if (scheme == "https://") out.tls.emplace();
    if (!user->empty())
        out.authorization =
            "Basic " + base::base64_encode(authority.find(':') < at ? *user : *user + ":");
    std::vector<std::string> entries;
    boost::split(entries, boost::to_lower_copy(no_proxy), [](char c) { return c == ','; });
    out.applies = std::bind_front(needs_proxy, std::move(entries));
    return std::make_shared<const Proxy>(std::move(out));
}

}  // namespace net
