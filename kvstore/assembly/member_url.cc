#include "kvstore/assembly/member_url.h"

#include <fmt/format.h>

#include <boost/asio/ip/address.hpp>

namespace kvstore {
namespace {

bool is_on_loopback(const net::Endpoint& endpoint) {
    boost::system::error_code invalid;
    const auto address = boost::asio::ip::make_address(endpoint.host, invalid);
    return invalid ? endpoint.host == "localhost" : address.is_loopback();
}

}  // namespace

base::Result<net::Endpoint> check_member_url(const UrlOption& option,
                                             const ReplicatedOptions& options) {
    const auto invalid = [&](std::string_view why) {
        return base::invalid_argument(fmt::format("{}: \"{}\": {}", option.name, option.url, why));
    };
    const bool is_https = option.url.starts_with("https://");
    const auto own = net::Endpoint::parse(option.url);
    if ((!is_https && !option.url.starts_with("http://")) || !own || own->port == 0)
        return invalid("expected https://HOST:PORT or http://HOST:PORT");
    auto listen = option.listen.empty() ? own : net::Endpoint::parse(option.listen);
    if (!listen) return listen.error().with_context("listen");
    const net::TlsFiles& tls = options.tls;
    if (is_https && (tls.ca.empty() || tls.certificate.empty() || tls.key.empty()))
        return invalid("https requires tls.ca, tls.certificate and tls.key");
    if (is_https) return listen;
    if (!tls.ca.empty() || !tls.certificate.empty()) return invalid("tls requires https");
    if (!options.insecure && !(is_on_loopback(*own) && is_on_loopback(*listen)))
        return invalid("http is allowed only on loopback; use https, or set insecure");
    return listen;
}

}  // namespace kvstore
