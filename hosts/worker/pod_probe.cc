#include "hosts/worker/pod_probe.h"

#include <absl/cleanup/cleanup.h>
#include <fcntl.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sched.h>
#include <unistd.h>

#include <boost/json.hpp>
#include <cerrno>
#include <future>
#include <map>

#include "api/address_range.h"
#include "api/codec/json.h"
#include "hosts/system/log_evidence.h"
#include "hosts/system/network_probes.h"
#include "hosts/worker/cni_plugins.h"
#include "hosts/worker/evidence.h"
#include "hosts/worker/filter_rules.h"
#include "hosts/worker/host_network.h"
#include "hosts/worker/pod_addresses.h"
#include "hosts/worker/supervisor.h"

namespace tools {

namespace {

constexpr base::Millis kProbeTimeout{1500};

base::Result<int> new_network_namespace() {
    return std::async(std::launch::async,
                      []() -> base::Result<int> {
                          const int fd =
                              ::unshare(CLONE_NEWNET) == 0
                                  ? ::open("/proc/thread-self/ns/net", O_RDONLY | O_CLOEXEC)
                                  : -1;
                          if (fd < 0) return base::errno_error(errno, "create a network namespace");
                          return fd;
                      })
        .get();
}

// What a firewall's rule about the pods' addresses contains, such as "10.244.".
std::string pod_prefix(const ClusterProfile& cluster) {
    return cluster.pod_cidr.substr(0,
                                   cluster.pod_cidr.find('.', cluster.pod_cidr.find('.') + 1) + 1);
}

struct OverlayPeer {
    std::string name;
    std::string ip;    // of flannel's interface, which has the first address of the Node's CIDR
    std::string mac;   // of that interface
    std::string host;  // the address to which flannel sends

    std::string through_overlay() const { return fmt::format("{}:{}", ip, kKubeletPort); }
    std::string directly() const { return fmt::format("{}:{}", host, kKubeletPort); }
};

std::vector<OverlayPeer> overlay_peers(const boost::json::array& nodes) {
    const std::string flannel = "/metadata/annotations/flannel.alpha.coreos.com~1";
    std::vector<OverlayPeer> out;
    for (const auto& node : nodes) {
        const std::string cidr = string_at(node, "/spec/podCIDR");
        const auto backend = api::parse_json(string_at(node, flannel + "backend-data"));
        OverlayPeer peer{string_at(node, "/metadata/name"), cidr.substr(0, cidr.find('/')),
                         string_at(backend.value_or(nullptr), "/VtepMAC"),
                         string_at(node, flannel + "public-ip")};
        if (api::read_ip(peer.ip) && api::read_ip(peer.host)) out.push_back(std::move(peer));
    }
    return out;
}

base::Status check_overlay_entries(const HostFacts& host, const OverlayPeer& peer) {
    const auto show = [&](const char* table, const char* verb) {
        const auto text = run_tool({host.program("ip"), table, verb, peer.ip}, 5);
        return as_clause(text ? text->substr(0, text->find(" uid ")) : text.error().message);
    };
    const std::string problem = "The pods of " + peer.name + " are unreachable, because ";
    if (const std::string route = show("route", "get"); route.find(" dev flannel.") == route.npos)
        return base::not_found(fmt::format(
            "{}the route to them does not use flannel's interface: {}. The worker restarts "
            "flanneld. Remove any route or rule that takes precedence.",
            problem, route));
    if (show("neighbor", "show").find(peer.mac) != std::string::npos) return {};
    return base::not_found(problem +
                           "flannel's neighbor entry for them is missing or wrong. The worker "
                           "restarts flanneld.");
}

}  // namespace

base::Result<std::unique_ptr<PodProbe>> PodProbe::open(const HostFacts& host,
                                                       const std::string& cni) {
    std::unique_ptr<PodProbe> out(new PodProbe(cni));
    for (std::size_t index = 0; index < out->sandboxes_.size(); ++index)
        TRY_VOID(out->attach(host, index, &out->sandboxes_.at(index)));
    return out;
}

PodProbe::~PodProbe() {
    for (const Sandbox& sandbox : sandboxes_)
        if (sandbox.namespace_fd >= 0) ::close(sandbox.namespace_fd);
}

base::Result<boost::json::value> PodProbe::call_plugin(const HostFacts& host, std::size_t index,
                                                       const Sandbox& sandbox,
                                                       const char* verb) const {
    return call_cni_plugin(host,
                           {"ptp", verb, fmt::format("{}{}", kProbeSandbox, index),
                            fmt::format("/proc/{}/fd/{}", ::getpid(), sandbox.namespace_fd), cni_});
}

base::Status PodProbe::attach(const HostFacts& host, std::size_t index, Sandbox* sandbox) const {
    const auto add = [&]() -> base::Result<boost::json::value> {
        TRY(sandbox->namespace_fd, new_network_namespace());
        // An earlier process may have left its address allocated.
        TRY_VOID(call_plugin(host, index, *sandbox, "DEL"));
        return call_plugin(host, index, *sandbox, "ADD");
    };
    TRY(const auto result, in_context(add(), "The CNI plugin cannot set up a new pod's network"));
    TRY_VOID(run_tool({host.program("ip"), "link", "set", string_at(result, "/interfaces/0/name"),
                       "group", std::to_string(kProbeDeviceGroup)}));
    const std::string cidr = string_at(result, "/ips/0/address");
    sandbox->address = cidr.substr(0, cidr.find('/'));
    return {};
}

base::Status PodProbe::makes_sandbox(const HostFacts& host) const {
    Sandbox sandbox;
    const absl::Cleanup close = [&] { ::close(sandbox.namespace_fd); };
    TRY_VOID(attach(host, sandboxes_.size(), &sandbox));
    TRY_VOID(call_plugin(host, sandboxes_.size(), sandbox, "DEL"));
    return {};
}

base::Status PodProbe::inside(const std::function<base::Status()>& work) const {
    return std::async(std::launch::async,
                      [&]() -> base::Status {
                          if (::setns(sandboxes_[0].namespace_fd, CLONE_NEWNET) != 0)
                              return base::errno_error(errno, "enter a network namespace");
                          return work();
                      })
        .get();
}

base::Result<std::map<std::string, std::string>> PodProbe::states_of(
    const std::vector<std::string>& addresses, bool with_full_size) const {
    std::map<std::string, std::string> out;
    TRY_VOID(inside([&] {
        out = probe_ports(addresses, kProbeTimeout,
                          with_full_size ? addresses : std::vector<std::string>());
        return base::Status();
    }));
    return out;
}

base::Status PodProbe::reaches_pod(const WorkerView& view) const {
    const std::string& ip = sandboxes_[1].address;
    TRY(auto states, states_of({ip + ":1"}));
    if (has_responded(states[ip + ":1"])) return {};
    return explain_loss(view.host, {"Pods cannot reach each other: " + states[ip + ":1"],
                                    ip,
                                    {pod_prefix(view.cluster), "forward", "FORWARD"},
                                    "forwarding from and to " + view.cluster.pod_cidr});
}

base::Status PodProbe::reaches_service(const WorkerView& view) const {
    TRY(const auto range, api::parse_range(view.cluster.service_cidr));
    const std::string ip = api::address_at(range, 0), address = ip + ":443";
    TRY(auto states, states_of({address}));
    if (is_reachable(states[address])) return {};
    std::string problem =
        fmt::format("Pods cannot reach the Service kubernetes at {}: {}", address, states[address]);
    // For comparison: the host through the Service, and a pod without it.
    const bool works_for_host = is_reachable(probe_ports({address}, kProbeTimeout)[address]);
    TRY(states, states_of(view.cluster.servers));
    if (!works_for_host &&
        std::ranges::all_of(states, [](auto& s) { return is_reachable(s.second); }))
        return base::unavailable(
            fmt::format("{}, although they reach the API servers' own addresses. Read {}.", problem,
                        worker_file("kube-proxy/log")));
    for (const auto& [server, state] : states)
        if (!is_reachable(state)) problem += fmt::format(", nor {}: {}", server, state);
    return explain_loss(view.host, {problem,
                                    ip,
                                    {pod_prefix(view.cluster), "443", ip},
                                    "input and forwarding from " + view.cluster.pod_cidr});
}

base::Status PodProbe::resolves_names(const WorkerView& view) const {
    const ClusterProfile& cluster = view.cluster;
    // If the host gets no response either, the probe of CoreDNS itself reports that.
    if (inside([&] { return probe_dns(cluster); }) || !probe_dns(cluster)) return {};
    return explain_loss(
        view.host,
        {fmt::format("Pods cannot reach DNS at {}, although the host can", cluster.dns_address),
         sandboxes_[0].address,
         {pod_prefix(cluster), "port 53", cluster.dns_address},
         "input from " + cluster.pod_cidr});
}

base::Status PodProbe::has_egress(const WorkerView& view) const {
    for (const std::string& ip : nameservers_in(pod_resolv_conf(view))) {
        if (ip == view.cluster.dns_address || ip.find(':') != ip.npos) continue;
        const std::string address = ip + ":53";
        if (!has_responded(probe_ports({address}, kProbeTimeout)[address])) break;
        TRY(auto states, states_of({address}));
        if (has_responded(states[address])) break;
        return explain_loss(
            view.host, {fmt::format("Pods cannot reach the resolver {}, although the host can: {}",
                                    ip, states[address]),
                        ip,
                        {pod_prefix(view.cluster), "forward", "FORWARD"},
                        "forwarding from and to " + view.cluster.pod_cidr});
    }
    return {};
}

base::Status PodProbe::reaches_nodes(const WorkerView& view,
                                     const boost::json::array& nodes) const {
    const std::vector<OverlayPeer> peers = overlay_peers(nodes);
    std::vector<std::string> addresses(peers.size()), narrow;
    std::ranges::transform(peers, addresses.begin(), &OverlayPeer::through_overlay);
    TRY(auto states, states_of(addresses, true));
    addresses.clear();
    for (const OverlayPeer& peer : peers)
        if (const std::string& state = states[peer.through_overlay()]; !has_responded(state))
            addresses.push_back(peer.directly());
        else if (state == kPortSmallOnly)
            narrow.push_back(peer.name);
    auto direct = probe_ports(addresses, kProbeTimeout);
    for (const OverlayPeer& peer : peers) {
        if (direct[peer.directly()] != kPortOpen) continue;
        TRY_VOID(check_overlay_entries(view.host, peer));
        return explain_loss(
            view.host,
            {fmt::format("The pods of {} are unreachable: its host responds at {}, but not through "
                         "the VXLAN tunnel",
                         peer.name, peer.host),
             peer.host,
             {"8472", "flannel", pod_prefix(view.cluster)},
             "UDP 8472 between the nodes"});
    }
    if (narrow.empty()) return {};
    return base::unavailable(fmt::format(
        "Small packets reach the pods of {}, but those of the full MTU are lost. Make the path "
        "between the hosts carry large packets, or lower the MTU of each worker's interface and "
        "create the pods again.",
        fmt::join(narrow, ", ")));
}

}  // namespace tools
