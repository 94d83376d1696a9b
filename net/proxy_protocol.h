#pragma once
// The header of HAProxy's PROXY protocol, versions 1 and 2, with which a load balancer names the
// client of a connection. Pure.

#include <optional>
#include <string>
#include <string_view>

namespace net {

struct ProxyHeader {
    std::size_t size = 0;  // in bytes
    std::string client;    // "10.0.0.1:34567"; empty if the connection's own address applies
};

// Nullopt unless `bytes` begin with a complete and valid header. TLVs are skipped.
std::optional<ProxyHeader> parse_proxy_header(std::string_view bytes);

}  // namespace net
