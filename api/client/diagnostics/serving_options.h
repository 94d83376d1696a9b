#pragma once
// The settings of the port on which the scheduler or the controllers serve health and metrics.

#include <cstdint>
#include <string>
#include <vector>

namespace api {

struct ServingOptions {
    std::string bind_address;  // an IP address
    std::uint16_t port = 0;    // 0: nothing is served
    // Paths that need no credentials. A trailing * matches any suffix.
    std::vector<std::string> always_allow_paths{"/healthz", "/readyz", "/livez"};
};

}  // namespace api
