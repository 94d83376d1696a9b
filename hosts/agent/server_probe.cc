#include "hosts/agent/server_probe.h"

#include <boost/json.hpp>

#include "api/codec/yaml.h"
#include "base/file.h"
#include "hosts/node/host_api.h"
#include "hosts/system/http_call.h"
#include "hosts/worker/pod_tunnel.h"
#include "net/call_failure.h"

namespace tools {

base::Status probe_server(const ServerProbe& probe, const Config& config, base::Millis timeout) {
    net::ClientTls tls;
    tls.ca.pem = probe.ca;
    tls.server_name = probe.server_name;
    TRY(const auto proxy, config.api.proxy().or_environment().proxy());
    const auto response = http_call(probe.url, tls, timeout, "", "GET",
                                    probe.server_name.empty() ? proxy : pod_tunnel_proxy(config));
    if (probe.issuer.empty()) {
        // That alert comes from a server that we have verified.
        if (response || net::call_failure(response.error()).requires_certificate) return {};
        return response.error();
    }
    if (!response) return response.error();
    if (response->status != 200)
        return base::unavailable("HTTP status " + std::to_string(response->status));
    boost::system::error_code ignored;
    if (string_at(boost::json::parse(response->text(), ignored), "/issuer") == probe.issuer)
        return {};
    return base::unavailable(probe.url + " is not the discovery document of that issuer");
}

base::Result<std::vector<ServerProbe>> issuer_probes(const Config& config) {
    const auto& options = config.api.authentication;
    std::vector<ServerProbe> out;
    if (const std::string& url = options.oidc.issuer_url; !url.empty()) {
        out.push_back({.issuer = url});
        if (const std::string& file = options.oidc.ca_file; !file.empty()) {
            TRY(out.back().ca, base::read_file(file));
        }
    }
    if (const std::string& file = options.config_file; !file.empty()) {
        TRY(const std::string text, base::read_file(file));
        TRY(const auto yaml, in_context(api::parse_yaml(text), file));
        for (const auto& jwt : array_at(yaml, "/jwt"))
            if (string_at(jwt, "/issuer/egressSelectorType").empty())
                out.push_back({.url = string_at(jwt, "/issuer/discoveryURL"),
                               .ca = string_at(jwt, "/issuer/certificateAuthority"),
                               .issuer = string_at(jwt, "/issuer/url")});
    }
    for (ServerProbe& probe : out)
        if (probe.url.empty())
            probe.url = probe.issuer + (probe.issuer.ends_with('/') ? "" : "/") +
                        ".well-known/openid-configuration";
    return out;
}

}  // namespace tools
