#pragma once
// `coxctl haproxy-sync`: a load balancer on a separate host fetches the membership from the API
// servers that its haproxy.cfg lists. Only a server that has a quorum responds.

#include <string>

#include "hosts/balancer/haproxy.h"

namespace tools {

// On the API port, for client certificates of kBalancerGroup.
inline constexpr const char* kBackendsPath = "/coxswain/v1/backends";
inline constexpr std::string_view kBalancerGroup = "coxswain:load-balancers";
// The body of its response. Pure.
std::string encode_backends(const HaproxyOptions& options);

struct HaproxySyncOptions {
    std::string file = "/etc/haproxy/haproxy.cfg";
    std::string kubeconfig;
    std::string reload = "systemctl reload haproxy";  // a shell command
    bool dry_run = false;
    bool force = false;  // skips `haproxy -c`
};

// Updates the file and reloads HAProxy if the membership has changed. It changes nothing if no
// server responds, if two clusters do, or if this host has an HAProxy that rejects the new file.
// The next call repeats a failed reload. Blocking.
base::Status sync_haproxy(const HaproxySyncOptions& options);

}  // namespace tools
