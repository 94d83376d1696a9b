#pragma once
// The worker's own calls of the built-in network's CNI plugins, beside those of the runtime.
// Blocking; main thread.

#include <boost/json/value.hpp>

#include "hosts/worker/programs.h"

namespace tools {

// See the CNI specification, section 2.
struct CniCall {
    const char* plugin = "";
    const char* verb = "";  // ADD or DEL
    std::string sandbox;    // its ID
    std::string netns;      // the path of its network namespace
    std::string config;
};
// Returns the plugin's result.
base::Result<boost::json::value> call_cni_plugin(const HostFacts& host, const CniCall& call);

// Whether each running pod with a hostPort has its rules, which a firewall reload may remove.
base::Status probe_host_ports(const HostFacts& host);
// Adds those that are missing. A sandbox that is ending lacks them too, so let the probe fail
// twice.
base::Status restore_host_ports(const HostFacts& host);

}  // namespace tools
