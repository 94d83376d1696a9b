#pragma once
// Lets a process on this machine serve the webhooks of a local cluster's manifests. Blocking.

#include <cstdint>
#include <string>
#include <vector>

#include "hosts/local/manifests.h"

namespace tools {

// Writes tls.crt, tls.key and ca.crt for 127.0.0.1 into `directory`, which it creates. Each
// admission or conversion webhook in `manifests` that names a Service gets that CA, and a URL with
// its path on `port` of that address. Returns the number of those webhooks.
base::Result<int> redirect_webhooks(std::uint16_t port, const std::string& directory,
                                    std::vector<Manifest>* manifests);

}  // namespace tools
