#include "hosts/balancer/haproxy.h"

#include <fmt/format.h>
#include <sys/resource.h>

#include <algorithm>
#include <cstdlib>
#include <set>
#include <sstream>
#include <utility>

#include "base/bytes.h"
#include "base/file.h"
#include "base/sha256.h"
#include "hosts/settings/setting.h"

namespace tools {

namespace {

// Each of 5,000 nodes has two connections, and its DaemonSets have more.
// HAProxy has two sockets for a connection, and does not start when it may not open so many.
std::uint64_t most_connections() {
    constexpr std::uint64_t kWanted = 20000, kOwn = 100;
    rlimit files{};
    if (::getrlimit(RLIMIT_NOFILE, &files) != 0 || files.rlim_max == RLIM_INFINITY) return kWanted;
    return std::clamp<std::uint64_t>((std::max<std::uint64_t>(files.rlim_max, kOwn) - kOwn) / 2, 10,
                                     kWanted);
}

// A new connection that a master refuses goes to the next one at once. `transparent`: the address
// may be on another host at the moment. After a reload the old worker checks no servers, so its
// connections would not fail over: `hard-stop-after` moves them to the new one.
constexpr const char* kHaproxy =
    R"(# API servers are active-active: connections are balanced across those that are ready.
global
    maxconn {connections}
    hard-stop-after 10s
{user}{socket}defaults
    mode tcp
    timeout connect 500ms
    timeout client 300s
    timeout server 300s
    option redispatch 1
    retries 3
frontend kubernetes
    bind {bind} transparent
{track}    use_backend slow_masters if {{ nbsrv(masters) eq 0 }}
    default_backend masters
)";

// HAProxy's own checks open a connection each time, and judge each server by itself. So they go
// through a frontend of the same HAProxy, which keeps its connections and compares the servers.
// It learns the server from `send-state`, so `coxctl haproxy-sync` changes only these backends.
// After a 404, a server gets no new connections and keeps those that it has.
constexpr const char* kBackend = R"(backend {name}
    balance roundrobin
    option httpchk
    http-check connect addr {relay} port 1
    http-check send meth GET uri /readyz?balancer{cluster} ver HTTP/1.1 hdr host coxswain
    http-check send-state
    http-check expect status 200
    http-check disable-on-404
    timeout check {timeout}ms
    timeout connect {connect}ms
    default-server check {times} fall 2 on-marked-down shutdown-sessions
)";

// A failure counts only if another server has responded in time during the last `window`, and has
// been doing so for a while: servers that recover together do not all respond first. In the same
// way, a server that cannot decrypt some objects is drained only while another one can.
constexpr const char* kRelay = R"(frontend {name}_checks
    mode http
    bind {relay}
    http-request deny unless {{ path /readyz }}
    http-request set-var(txn.state) req.fhdr(x-haproxy-server-state)
    http-request set-var(txn.server) var(txn.state),field(4,;),field(2,/)
    http-request set-dst var(txn.state),field(2,;),field(2,=)
    http-request set-dst-port var(txn.state),field(3,;),field(2,=)
    http-request del-header x-haproxy-server-state
    acl failed status ge 500
    acl waiting res.hdr(coxswain-datastore) -m found
    acl has_better date(0,ms),sub(proc.{name}_ok) 0:{window}
    acl in_outage date(0,ms),sub(proc.{name}_outage) 0:{hold}
    acl is_dead var(txn.server),strcmp(proc.dead) eq 0
    http-after-response set-var(proc.{name}_ok) date(0,ms) if {{ status 200 }} !waiting
    http-after-response set-var(proc.{name}_outage) date(0,ms) if failed !has_better
    acl degraded res.hdr(coxswain-degraded) -m found
    acl has_whole date(0,ms),sub(proc.{name}_whole) 0:{hold}
    http-after-response set-var(proc.{name}_whole) date(0,ms) if {{ status 200 }} !degraded
    http-after-response set-status 404 if {{ status 200 }} degraded has_whole
)";

// The second attempt uses a new connection, and so another API worker.
constexpr const char* kQuickRules =
    R"(    http-after-response set-status 404 if failed in_outage !is_dead
    use_backend second_check if { var(txn.state) -m beg "UP 1/" "NOLB 1/" }
    default_backend first_check
)";

// If all servers are slow, a slow one is still better than a dead one.
constexpr const char* kPatientRules =
    R"(    http-after-response set-status 404 if failed in_outage
    http-after-response set-var(proc.dead) var(txn.server) if failed { var(txn.state) -m beg DOWN }
    http-after-response unset-var(proc.dead) if !failed is_dead
    default_backend slow_check
)";

// Without `pool-low-conn`, HAProxy keeps only as many connections as it has used concurrently.
constexpr const char* kCheckPath = R"(backend {name}
    mode http
    retries 0
    http-reuse {reuse}
    timeout connect {connect}ms
    timeout server {response}ms
    default-server {tls}pool-purge-delay 1h pool-low-conn 1000
    use-server proxied unless {{ dst_port {ports} }}
    server direct 0.0.0.0
    server proxied 0.0.0.0 weight 0 send-proxy-v2{source}
)";

constexpr int kChecks = 3;  // in the time of HaproxyOptions::patience

constexpr int kAlivePort = 6444;

constexpr const char* kAlive = R"(# Health check endpoint for Keepalived.
frontend alive
    mode http
    timeout client 5s
    bind 127.0.0.1:{port}
    http-request return status 503 if {{ nbsrv(masters) eq 0 }} {{ nbsrv(slow_masters) eq 0 }}
    http-request return status 200
)";

// The key has both ends of a connection, because the other load balancer gets only the table's keys.
// HAProxy 2.4 has no `set-var-fmt`, and `concat` reads only variables.
constexpr const char* kTrack =
    R"(    tcp-request session set-var(sess.port) dst_port
    tcp-request session set-var(sess.client) src
    tcp-request session set-var(sess.client_port) src_port
    tcp-request session set-var(sess.ends) dst,concat(-,sess.port),concat(-,sess.client),concat(-,sess.client_port)
    tcp-request session track-sc0 var(sess.ends) table balancers/clients
)";

constexpr const char* kPeers =
    R"(# The load balancers, by hostname. They replicate their client tables to each other.
peers balancers
    table clients type string len 96 size 20k expire 24h
)";

// The script asks HAProxy, and stays on the connection for most of its second: it ends when HAProxy
// does. After a reload another HAProxy is there. Both hosts have the same priority: who has the
// address keeps it when the other one comes back, since each move breaks all connections. Where
// both lose the API servers for a moment, it stays, too. But a host that is cut off hears of no
// higher priority, so the script without a weight takes the address from it, and the remaining
// holder keeps announcing itself.
constexpr const char* kKeepalived =
    R"(# Use this file on both hosts. The virtual IP goes to a host whose HAProxy reaches an API server.
global_defs {{
    vrrp_version 3
    enable_script_security
    script_user root
    max_auto_priority
}}
vrrp_script haproxy {{
    script "/bin/bash -c 'for i in 1 2; do exec 3<>/dev/tcp/127.0.0.1/{port} && echo GET / HTTP/1.1 >&3 && echo Host: a >&3 && echo >&3 || exit 1; read -t 1 -u 3 v s r && test $s = 200 && read -t 1 -u 3 && read -t 1 -u 3 || exit 1; read -t .7 -u 3; test $? -gt 128 && exit 0; done'"
    interval 1
    timeout 3
    weight -30
    fall 1
    rise 1
}}
vrrp_script backends {{
    script "/bin/bash -c 'exec 3<>/dev/tcp/127.0.0.1/{port} && echo GET / HTTP/1.0 >&3 && echo >&3 && read -t 1 -u 3 v s r{heartbeat}; test x$s = x200'"
    interval 1
    timeout 3
    fall 3
    rise 1
    init_fail
}}
vrrp_instance kubernetes {{
    state BACKUP
    interface {interface}
    virtual_router_id {router_id}
    priority {priority}
    advert_int 0.2
    garp_master_refresh 2
    virtual_ipaddress {{
        {address}
    }}
    track_script {{
        haproxy
        backends
    }}
{on_arrival}}}
)";

std::string server_lines(const HaproxyOptions& options, std::string_view section) {
    std::string out;
    for (auto [name, address] : options.masters) {
        if (section == "masters" && options.proxy_protocol_port != 0)
            address = fmt::format("{}:{} send-proxy-v2{}", address.substr(0, address.rfind(':')),
                                  options.proxy_protocol_port,
                                  options.source.empty() ? "" : " source " + options.source + ":");
        out += fmt::format("    server {} {}\n", name, address);
    }
    return out;
}

struct HaproxyLine {
    std::string text, section, keyword, first, second;
};

std::vector<HaproxyLine> haproxy_lines(const std::string& text) {
    std::vector<HaproxyLine> out;
    std::istringstream lines(text);
    for (HaproxyLine line; std::getline(lines, line.text); line = {.section = line.section}) {
        std::istringstream(line.text) >> line.keyword >> line.first >> line.second;
        for (const char* keyword : {"frontend", "backend", "listen", "peers", "ring"})
            if (line.keyword == keyword) line.section = line.first;
        out.push_back(line);
    }
    return out;
}

// In milliseconds.
struct CheckTimes {
    std::int64_t interval, retry_interval, while_down;
    std::int64_t window;
    int rise;
    std::int64_t connect;  // of a client's connection
};

std::string backend(const HaproxyOptions& options, const char* name, const CheckTimes& times) {
    using fmt::arg;
    const bool checks_id = !options.cluster.empty() && options.rejects_other_clusters;
    // Several HAProxies may share a host.
    const std::string relay = fmt::format(
        "abns@coxswain-{}-{}", base::hex_encode(base::sha256(options.bind)).substr(0, 8), name);
    // The timeouts of check_path() end a check before this one does.
    return fmt::format(kBackend, arg("name", name), arg("relay", relay),
                       arg("timeout", 10 * times.window), arg("connect", times.connect),
                       arg("times", fmt::format("inter {}ms fastinter {}ms downinter {}ms rise {}",
                                                times.interval, times.retry_interval,
                                                times.while_down, times.rise)),
                       arg("cluster", checks_id ? "&cluster=" + options.cluster : "")) +
           server_lines(options, name) +
           fmt::format(kRelay, arg("name", name), arg("relay", relay), arg("window", times.window),
                       arg("hold", 2 * times.window));
}

struct CheckPath {
    const char* name;
    std::int64_t connect_ms, response_ms;
    const char* reuse = "always";
};

std::string check_path(const HaproxyOptions& options, const CheckPath& path) {
    using fmt::arg;
    std::string tls = "ssl verify none ";
    // By this name, a busy API server knows the connection of a health check, and serves it first.
    if (!options.cluster.empty()) tls += fmt::format("sni str({}.invalid) ", options.cluster);
    std::set<std::string> ports;
    for (const auto& [name, address] : options.masters)
        ports.insert(address.substr(address.rfind(':') + 1));
    return fmt::format(
        kCheckPath, arg("name", path.name), arg("reuse", path.reuse),
        arg("connect", path.connect_ms), arg("response", path.response_ms),
        arg("tls", options.insecure ? "" : tls), arg("ports", fmt::to_string(fmt::join(ports, " "))),
        arg("source", options.source.empty() ? "" : " source " + options.source + ":"));
}

// A server that hangs or is cut off is out after the interval and two attempts: within 0.76 s by
// default. Where processors are short, all may seem to hang: then those that respond in 2 s serve.
std::string checked_backends(const HaproxyOptions& options) {
    const std::int64_t patience = options.patience.count(), interval = patience / kChecks;
    const std::int64_t slow = std::max<std::int64_t>(2000, patience);
    return backend(options, "masters", {interval, 20, interval, patience * 3 / 4, 5, 500}) +
           kQuickRules +
           backend(options, "slow_masters", {1000, 1500, 500, 1600, 1, slow}) + kPatientRules +
           check_path(options, {"first_check", 2 * patience, patience * 7 / 10}) +
           check_path(options, {"second_check", interval, interval, "never"}) +
           check_path(options, {"slow_check", slow, slow});
}

}  // namespace

// In a user namespace that maps a single ID, HAProxy fails to start if it is told to switch users.
std::string default_haproxy_user() {
    const auto map = base::read_file("/proc/self/uid_map");
    return map && map->ends_with(" 1\n") && std::ranges::count(*map, '\n') == 1 ? "" : "haproxy";
}

std::string haproxy_config(const HaproxyOptions& options) {
    using fmt::arg;
    const bool shares = !options.balancers.empty();
    std::string text = fmt::format(
        kHaproxy, arg("connections", most_connections()), arg("bind", options.bind),
        arg("socket", shares ? fmt::format("    stats socket {} mode 600\n", kHaproxySocket) : ""),
        arg("user", options.user.empty()
                        ? ""
                        : fmt::format("    user {0}\n    group {0}\n    chroot /var/lib/haproxy\n",
                                      options.user)),
        arg("track", shares ? kTrack : ""));
    text += checked_backends(options);
    if (shares) text += kPeers;
    for (const auto& balancer : options.balancers)
        text += fmt::format("    peer {} {}:{}\n", balancer.name, balancer.address, kPeersPort);
    if (options.with_keepalived) text += fmt::format(kAlive, arg("port", kAlivePort));
    return text;
}

base::Result<HaproxyOptions> read_haproxy_options(const std::string& text,
                                                  HaproxyOptions defaults) {
    HaproxyOptions out = std::move(defaults);
    out.bind.clear();
    out.user.clear();
    for (const auto& [line, section, keyword, first, second] : haproxy_lines(text)) {
        if (keyword == "user") out.user = first;
        if (keyword == "bind" && section == "kubernetes") out.bind = first;
        if (keyword == "peer")
            out.balancers.push_back({first, second.substr(0, second.rfind(':'))});
        if (const auto at = line.find(" inter "); at != line.npos && section == "masters")
            out.patience = std::chrono::milliseconds(
                               std::strtoll(line.c_str() + at + 7, nullptr, 10) % 1'000'000) *
                           kChecks;
    }
    if (out.bind.empty())
        return base::invalid_argument(
            "the file has no \"frontend kubernetes\", so coxctl haproxy-config did not write it");
    return out;
}

std::vector<std::string> haproxy_servers(const std::string& text) {
    std::vector<std::string> out;
    for (const HaproxyLine& line : haproxy_lines(text))
        if (line.section == "slow_masters" && line.keyword == "server") out.push_back(line.second);
    return out;
}

std::string with_backends(const std::string& text, const HaproxyOptions& options) {
    // The line of a server that stays keeps the operator's options.
    const auto existing = haproxy_lines(text);
    const auto servers = [&](const std::string& section) {
        std::string lines;
        for (const HaproxyLine& wanted : haproxy_lines(server_lines(options, section))) {
            const auto same = std::ranges::find_if(existing, [&](const HaproxyLine& line) {
                return line.section == section && line.keyword == "server" &&
                       line.first == wanted.first && line.second == wanted.second;
            });
            lines += (same == existing.end() ? wanted : *same).text + "\n";
        }
        return lines;
    };
    std::string out, filled;
    for (HaproxyLine& line : haproxy_lines(text)) {
        const bool is_ours = line.section == "masters" || line.section == "slow_masters";
        const bool has_id = is_ours || line.section == "first_check" ||
                            line.section == "second_check" || line.section == "slow_check";
        for (const std::string_view mark : {"&cluster=", "check-sni ", " sni str("})
            if (auto at = line.text.find(mark); has_id && at != std::string::npos) {
                at += mark.size();
                line.text.replace(at, line.text.find_first_of(" .&", at) - at, options.cluster);
            }
        if (!is_ours || line.keyword != "server")
            out += line.text + "\n";
        else if (std::exchange(filled, line.section) != line.section)
            out += servers(line.section);
    }
    return out;
}

base::Status check_backends(const HaproxyOptions& options) {
    std::vector<std::string> words{options.cluster};
    for (const auto& [name, address] : options.masters)
        words.insert(words.end(), {name, address});
    if (!options.source.empty()) words.push_back(options.source);
    const auto is_plain = [](unsigned char c) {
        return std::isalnum(c) != 0 || std::string_view("-_.:[]").find(char(c)) != std::string::npos;
    };
    for (const auto& word : words)
        if (word.empty() || !std::ranges::all_of(word, is_plain))
            return base::invalid_argument(fmt::format("{:?} is not a valid name or address", word));
    return {};
}

std::string keepalived_config(const KeepalivedOptions& options) {
    using fmt::arg;
    const std::string notify = options.on_arrival.empty()
                                   ? ""
                                   : fmt::format("    notify_master \"{}\"\n", options.on_arrival);
    return fmt::format(kKeepalived, arg("port", kAlivePort), arg("interface", options.interface),
                       arg("priority", options.priority), arg("address", options.address),
                       arg("router_id", options.router_id), arg("on_arrival", notify),
                       arg("heartbeat", options.heartbeat.empty() ? "" : " && true >" + options.heartbeat));
}

base::Result<std::chrono::milliseconds> parse_patience(const char* flag,
                                                       const std::string& text) {
    std::chrono::milliseconds patience{};
    if (const auto read = binding::duration(patience, kLeastPatience).read({text}); !read)
        return read.error().with_context(flag);
    return patience;
}

}  // namespace tools
