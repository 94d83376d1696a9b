#include "hosts/settings/config.h"

#include <fmt/format.h>

namespace tools {

net::HttpsProxySettings ApiConfig::proxy() const {
    return {https_proxy, comma_separated(no_proxy)};
}

net::TlsFiles Config::peer_files() const {
    const net::TlsFiles& peer_tls = store.peer_tls;
    net::TlsFiles out = tls;
    if (!peer_tls.ca.empty()) out.ca = peer_tls.ca;
    if (!peer_tls.certificate.empty()) {
        out.certificate = peer_tls.certificate;
        out.key = peer_tls.key;
        out.client_certificate = out.client_key = "";
    }
    if (!peer_tls.client_certificate.empty()) {
        out.client_certificate = peer_tls.client_certificate;
        out.client_key = peer_tls.client_key;
    }
    return out;
}

std::string comma_separated(const std::vector<std::string>& items) {
    return fmt::to_string(fmt::join(items, ","));
}

}  // namespace tools
