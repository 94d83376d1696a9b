#pragma once
// Validation of the host names and addresses that go into certificates, kubeconfigs and load
// balancer configurations. Go rejects a whole certificate for one malformed SAN. Pure.

#include <string>
#include <string_view>

#include "base/result.h"
#include "net/http.h"

namespace hosts {

// The address in its canonical form, or "" when `text` is not an IP address.
std::string canonical_ip(std::string_view text);

// InvalidArgument unless `host` is an IP address or an ASCII DNS name.
base::Status check_host(std::string_view host);

// A name of the API server: HOST, HOST:PORT or [IPV6]:PORT, optionally after "https://". HOST may
// begin with the wildcard "*.". The default port is 6443, or 443 in a URL. InvalidArgument
// otherwise.
base::Result<net::Endpoint> parse_api_name(std::string_view name);

// Ends a name of the keyring that certificates have, but that is never the cluster's address.
inline constexpr std::string_view kCertificateOnly = " (certificate only)";
// `name` without that ending.
inline std::string_view plain_api_name(std::string_view name) {
    return name.substr(0, name.find(kCertificateOnly));
}

}  // namespace hosts
