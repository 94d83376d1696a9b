#pragma once
// The virtual IP address (VIP) of the API on the control-plane nodes themselves. On each node, the
// service `coxctl vip` runs HAProxy and keepalived, and keeps their configuration in step with the
// membership. It is separate from the server, so that the server needs no network privileges, and
// its restart does not move the VIP. Blocking.

#include <string>

#include "hosts/node/master_host.h"

namespace tools {

inline constexpr const char* kVipOffLink =
    "it must be an unused address in one of this host's subnets";
inline constexpr const char* kVipStopped = "coxctl vip is not running";

// Whether this host could serve the VIP of `config`, if that sets one: it is in the VIP's subnet,
// and has the two programs, and they accept their configurations. `scratch` is a writable
// directory; "": the system's temporary one. Any thread.
base::Status check_vip(const Config& config, const std::string& scratch = "");

// Whether `vip` is a usable address in one of this host's subnets. Any thread.
bool is_on_link(const std::string& vip);

// InvalidArgument if a host responds at that address. Needs root.
base::Status check_vip_is_free(const std::string& vip);

// Runs until SIGTERM or SIGINT, and then releases the VIP. It follows changes of config.yaml. While
// this node's member is down, HAProxy keeps the last known backends. A program keeps its file if it
// rejects the new one. Main thread.
// The server can write config.yaml, so a service manager pins vip_directory() with `files`.
base::Status serve_vip(const std::string& directory, std::string files);

// Why the service does not work on this node, or "". Any thread.
std::string vip_problem(const MasterHost& host);

}  // namespace tools
