#pragma once
// The health and metrics ports of the controllers and the scheduler, from their flags. Pure, except
// that check() reads files.

#include <cstdint>
#include <string>
#include <vector>

#include "api/client/diagnostics/serving_options.h"
#include "base/result.h"
#include "net/tls_files.h"

namespace tools {

struct RoleServingConfig {
    std::string bind_address;  // "": the host of the API server's listen address
    std::uint16_t controllers_port = 10257;
    std::uint16_t scheduler_port = 10259;
    std::string certificate;  // "": the process's own
    std::string key;
    std::vector<std::string> always_allow_paths = api::ServingOptions().always_allow_paths;

    // InvalidArgument names the flag. With `insecure`, the address must be loopback.
    base::Status check(bool insecure) const;
    // `listen_api` is host:port.
    api::ServingOptions options(bool is_scheduler, const std::string& listen_api) const;
    // Clients may present certificates of the cluster CA, and of `client_ca` unless that is empty.
    net::ServerTls tls(net::TlsFiles own, const std::string& client_ca) const;
};

}  // namespace tools
