#include "hosts/lifecycle/haproxy.h"

#include <fmt/format.h>
#include <sys/resource.h>

#include <algorithm>
#include <cstdlib>
#include <sstream>
#include <utility>

#include "base/file.h"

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
    timeout check {check}ms
    option redispatch 1
    retries 3
frontend kubernetes
    bind {bind} transparent
{track}    use_backend slow_masters if {{ nbsrv(masters) eq 0 }}
    default_backend masters
)";

// A master that is about to stop answers 404, and keeps the connections that it has.
constexpr const char* kBackend = R"(backend {name}
    balance roundrobin
    option httpchk GET /readyz?balancer{cluster}
    http-check expect status 200
    http-check disable-on-404
    default-server check {tls}{times} on-marked-down shutdown-sessions
)";

// A master that hangs or is cut off is out after three checks, each of which waits for `inter`:
// within 0.8 s by default. Where processors are short, all of them may seem to hang: then whoever
// answers within 2 s serves.
constexpr int kChecks = 3;
constexpr const char* kQuick = "inter {}ms fastinter 20ms fall {} rise 5";
constexpr const char* kPatient = "inter 2s fastinter 500ms downinter 500ms fall 2 rise 1";

constexpr int kAlivePort = 6444, kPeersPort = 6445;

constexpr const char* kAlive = R"(# Health check endpoint for Keepalived.
frontend alive
    mode http
    timeout client 5s
    bind 127.0.0.1:{port}
    http-request return status 503 if {{ nbsrv(masters) eq 0 }} {{ nbsrv(slow_masters) eq 0 }}
    http-request return status 200
)";

// Of each connection both its ends: the other load balancer gets the table's keys.
constexpr const char* kTrack =
    R"(    tcp-request session set-var-fmt(sess.ends) %[dst]-%[dst_port]-%[src]-%[src_port]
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
// both lose the masters, it stays, too.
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
vrrp_instance kubernetes {{
    state BACKUP
    interface {interface}
    virtual_router_id {router_id}
    priority {priority}
    advert_int 0.2
    virtual_ipaddress {{
        {address}
    }}
    track_script {{
        haproxy
    }}
{on_arrival}}}
)";

}  // namespace

namespace {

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

std::string backend(const HaproxyOptions& options, const char* name, const char* times) {
    using fmt::arg;
    const bool checks_id = !options.cluster.empty() && options.rejects_other_clusters;
    std::string tls = "check-ssl verify none ";
    // By this name, a busy API server knows the handshake of a health check, and serves it first.
    if (!options.cluster.empty()) tls += fmt::format("check-sni {}.invalid ", options.cluster);
    std::string text = fmt::format(kBackend, arg("name", name), arg("times", times),
                                   arg("cluster", checks_id ? "&cluster=" + options.cluster : ""),
                                   arg("tls", options.insecure ? "" : tls));
    return text + server_lines(options, name);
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
        kHaproxy, arg("check", std::max<std::int64_t>(500, options.patience.count() / kChecks)),
        arg("connections", most_connections()), arg("bind", options.bind),
        arg("socket", shares ? fmt::format("    stats socket {} mode 600\n", kHaproxySocket) : ""),
        arg("user", options.user.empty()
                        ? ""
                        : fmt::format("    user {0}\n    group {0}\n    chroot /var/lib/haproxy\n",
                                      options.user)),
        arg("track", shares ? kTrack : ""));
    text += backend(options, "masters",
                    fmt::format(kQuick, options.patience.count() / kChecks, kChecks).c_str());
    text += backend(options, "slow_masters", kPatient) +
            "    timeout connect 2s\n    timeout check 2s\n";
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
        for (const std::string_view mark : {"&cluster=", "check-sni "})
            if (auto at = line.text.find(mark); is_ours && at != std::string::npos) {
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
                       arg("router_id", options.router_id), arg("on_arrival", notify));
}

}  // namespace tools
