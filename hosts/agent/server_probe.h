#pragma once
// Whether this host can reach the servers that an API server calls. Blocking; any thread.

#include <boost/describe/class.hpp>
#include <string>
#include <vector>

#include "base/loop.h"
#include "hosts/settings/config.h"

namespace tools {

struct ServerProbe {
    std::string url;
    std::string ca;           // PEM; empty: the system's
    std::string server_name;  // of a Service; empty: the URL's host
    std::string issuer;       // if set, `url` must return this issuer's discovery document

    friend bool operator==(const ServerProbe&, const ServerProbe&) = default;
};
BOOST_DESCRIBE_STRUCT(ServerProbe, (), (url, ca, server_name))

// Sends one GET without credentials. Except for an issuer, any response is a success.
// It uses the HTTPS proxy where an API server with these settings would.
base::Status probe_server(const ServerProbe& probe, const Config& config, base::Millis timeout);

// The OIDC issuers that an API server with these settings calls without an egress proxy.
base::Result<std::vector<ServerProbe>> issuer_probes(const Config& config);

}  // namespace tools
