#pragma once
// What stands in front of API servers: HAProxy's configuration, and keepalived's, which moves an
// address between two hosts that run HAProxy. They may use only what HAProxy 2.4 and keepalived 2.2
// have.

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "hosts/settings/config.h"

namespace tools {

// Where the load balancers share their state.
inline constexpr int kPeersPort = 6445;

struct NamedHost {
    std::string name;
    std::string address;
};

struct HaproxyOptions {
    std::string bind;                // host:port
    std::vector<NamedHost> masters;  // host:port of their APIs
    bool insecure = false;           // they speak clear text
    // Only masters of this cluster, in hexadecimal, are taken in; "": any that is ready.
    std::string cluster;
    // If false, `cluster` only gives the health checks priority.
    bool rejects_other_clusters = true;
    // How long a master may be silent before its users go to the others. Where processors are short
    // a healthy one may be, too.
    std::chrono::milliseconds patience = kDefaultPatience;
    // It lets keepalived, on its host, know that it lives.
    bool with_keepalived = false;
    // The hosts that share the address, under the names that they have themselves: they tell each
    // other of their clients (hosts/balancer/wake_clients.h). IP addresses.
    std::vector<NamedHost> balancers;
    // The account that HAProxy switches to, in a chroot; "": it keeps its privileges.
    std::string user;
    // Unless 0, the port of `masters` that takes the PROXY protocol. Their usual port is the
    // fallback while none responds there.
    std::uint16_t proxy_protocol_port = 0;
    std::string source;  // the IP address from which HAProxy connects; "": any
};

// HaproxyOptions::patience. InvalidArgument names `flag`.
base::Result<std::chrono::milliseconds> parse_patience(const char* flag,
                                                       const std::string& text);

// `bind`, `patience`, `balancers` and `user` of a haproxy.cfg that any release generated; the rest
// stays as in `defaults`. InvalidArgument for another file.
base::Result<HaproxyOptions> read_haproxy_options(const std::string& text, HaproxyOptions defaults);

// For HaproxyOptions::user on this host.
std::string default_haproxy_user();

// All of haproxy.cfg. API servers are active-active: connections are spread over those that say
// that they are ready.
std::string haproxy_config(const HaproxyOptions& options);

// The servers in a generated haproxy.cfg, with their usual port.
std::vector<std::string> haproxy_servers(const std::string& text);
// That file with the servers and the cluster ID of `options`. All other lines stay.
std::string with_backends(const std::string& text, const HaproxyOptions& options);
// InvalidArgument if a server or the cluster ID could add anything else to haproxy.cfg.
base::Status check_backends(const HaproxyOptions& options);

// Where HAProxy answers about itself, when it has `balancers`.
constexpr const char* kHaproxySocket = "/run/coxswain-haproxy.sock";

struct KeepalivedOptions {
    std::string address;  // with its network: 10.0.0.9/24
    std::string interface;
    int priority = 100;
    int router_id = 64;      // VRRP's; unique on the network segment
    std::string on_arrival;  // a command line: the address has come to this host
    std::string heartbeat;   // a file to create at each response of HAProxy; one shell word
};

// All of keepalived.conf.
std::string keepalived_config(const KeepalivedOptions& options);

}  // namespace tools
