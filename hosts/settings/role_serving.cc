#include "hosts/settings/role_serving.h"

#include "base/file.h"
#include "hosts/system/own_address.h"

namespace tools {

base::Status RoleServingConfig::check(bool insecure) const {
    if (certificate.empty() != key.empty())
        return base::invalid_argument(
            "--tls-cert-file and --tls-private-key-file must be set together");
    for (const auto& [flag, file] :
         {std::pair("--tls-cert-file", certificate), {"--tls-private-key-file", key}}) {
        if (file.empty()) continue;
        if (const auto text = base::read_file(file); !text) return text.error().with_context(flag);
    }
    if (bind_address.empty()) return {};
    if (ip_bytes(bind_address).empty())
        return base::invalid_argument("--bind-address: " + bind_address + " is not an IP address");
    if (insecure && !bind_address.starts_with("127.") && bind_address != "::1")
        return base::invalid_argument("--bind-address must be a loopback address with --insecure");
    return {};
}

api::ServingOptions RoleServingConfig::options(bool is_scheduler,
                                               const std::string& listen_api) const {
    api::ServingOptions out{bind_address, is_scheduler ? scheduler_port : controllers_port,
                            always_allow_paths};
    if (!bind_address.empty()) return out;
    const auto listen = net::Endpoint::parse(listen_api);
    out.bind_address = listen && listen->host != "localhost" ? listen->host : "127.0.0.1";
    return out;
}

net::ServerTls RoleServingConfig::tls(net::TlsFiles own, const std::string& client_ca) const {
    if (!certificate.empty()) {
        own.certificate = certificate;
        own.key = key;
    }
    return own.server(net::ClientAuth::kRequest, client_ca);
}

}  // namespace tools
