#include "hosts/worker/pod_probe.h"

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
#include "base/program.h"
#include "hosts/system/network_probes.h"
#include "hosts/worker/filter_rules.h"
#include "hosts/worker/host_network.h"
#include "hosts/worker/supervisor.h"

namespace tools {

namespace {

constexpr base::Millis kProbeTimeout{1500};

bool has_responded(const std::string& state) {
    return is_reachable(state) || state == kPortClosed;
}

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

}  // namespace

base::Result<std::unique_ptr<PodProbe>> PodProbe::open(const HostFacts& host,
                                                       const std::string& cni) {
    std::unique_ptr<PodProbe> out(new PodProbe(cni));
    for (std::size_t index = 0; index < out->sandboxes_.size(); ++index)
        if (const auto done = out->attach(host, index); !done)
            return done.error().with_context("The CNI plugin cannot set up a pod's network");
    return out;
}

PodProbe::~PodProbe() {
    for (const Sandbox& sandbox : sandboxes_)
        if (sandbox.namespace_fd >= 0) ::close(sandbox.namespace_fd);
}

// See the CNI specification, section 2.
base::Status PodProbe::attach(const HostFacts& host, std::size_t index) {
    Sandbox& sandbox = sandboxes_.at(index);
    TRY(sandbox.namespace_fd, new_network_namespace());
    const std::string input = std::string(kWorkerRun) + "/probe.json";
    TRY_VOID(update_file(input, cni_));
    const auto call = [&](const char* verb) -> base::Result<boost::json::value> {
        const std::filesystem::path ipam = host.program("host-local");
        TRY(const auto run,
            base::run_program(
                {.command = {host.program("ptp")},
                 .environment = {{"CNI_COMMAND", verb},
                                 {"CNI_CONTAINERID", fmt::format("coxswain-probe-{}", index)},
                                 {"CNI_NETNS",
                                  fmt::format("/proc/{}/fd/{}", ::getpid(), sandbox.namespace_fd)},
                                 {"CNI_IFNAME", "eth0"},
                                 {"CNI_PATH", ipam.parent_path()}},
                 .input = input},
                std::chrono::seconds(30)));
        auto result = api::parse_json(run.output).value_or(nullptr);
        if (run.exit.is_success()) return result;
        return base::unavailable("ptp " + run.exit.text() + ": " + string_at(result, "/msg"));
    };
    // An earlier process has left its address allocated.
    TRY_VOID(call("DEL"));
    TRY(const auto result, call("ADD"));
    TRY_VOID(run_tool({host.program("ip"), "link", "set", string_at(result, "/interfaces/0/name"),
                       "group", std::to_string(kProbeDeviceGroup)}));
    const std::string cidr = string_at(result, "/ips/0/address");
    sandbox.address = cidr.substr(0, cidr.find('/'));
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

base::Result<std::vector<std::string>> PodProbe::silent_of(
    const std::vector<std::string>& all) const {
    std::vector<std::string> out;
    TRY_VOID(inside([&] {
        for (const auto& [address, state] : probe_ports(all, kProbeTimeout))
            if (!has_responded(state)) out.push_back(address);
        return base::Status();
    }));
    return out;
}

base::Status PodProbe::reaches_pod(const ClusterProfile& cluster) const {
    TRY(const auto silent, silent_of({sandboxes_[1].address + ":1"}));
    if (silent.empty()) return {};
    return base::unavailable(fmt::format(
        "Pods cannot reach each other. Allow forwarding from and to {} in the host's firewall.",
        cluster.pod_cidr));
}

base::Status PodProbe::reaches_service(const ClusterProfile& cluster) const {
    TRY(const auto range, api::parse_range(cluster.service_cidr));
    const std::string address = api::address_at(range, 0) + ":443";
    return inside([&]() -> base::Status {
        const std::string state = probe_ports({address}, kProbeTimeout)[address];
        if (is_reachable(state)) return {};
        return base::unavailable(
            fmt::format("Pods cannot reach the Service kubernetes at {}: {}. Allow input and "
                        "forwarding from {} in the host's firewall, or read {}.",
                        address, state, cluster.pod_cidr, worker_file("kube-proxy/log")));
    });
}

base::Status PodProbe::resolves_names(const ClusterProfile& cluster) const {
    // If the host gets no response either, the probe of CoreDNS itself reports that.
    if (inside([&] { return probe_dns(cluster); }) || !probe_dns(cluster)) return {};
    return base::unavailable(
        fmt::format("Pods cannot reach DNS at {}. Allow input from {} in the host's firewall.",
                    cluster.dns_address, cluster.pod_cidr));
}

base::Status PodProbe::has_egress(const WorkerView& view) const {
    for (const std::string& ip : nameservers_in(pod_resolv_conf(view))) {
        if (ip == view.cluster.dns_address || ip.find(':') != ip.npos) continue;
        const std::string address = ip + ":53";
        if (!has_responded(probe_ports({address}, kProbeTimeout)[address])) break;
        TRY(const auto silent, silent_of({address}));
        if (silent.empty()) break;
        return base::unavailable(fmt::format(
            "Pods cannot reach the resolver {}, although the host can. Allow forwarding from and "
            "to {} in the host's firewall.",
            ip, view.cluster.pod_cidr));
    }
    return {};
}

base::Status PodProbe::reaches_nodes(const boost::json::array& nodes) const {
    std::map<std::string, const boost::json::value*> by_overlay_address;
    std::vector<std::string> addresses, names;
    const auto direct_address = [](const boost::json::value& node) {
        const std::string ip =
            string_at(node, "/metadata/annotations/flannel.alpha.coreos.com~1public-ip");
        return ip.empty() ? ip : fmt::format("{}:{}", ip, kKubeletPort);
    };
    for (const auto& node : nodes) {
        const std::string cidr = string_at(node, "/spec/podCIDR");
        if (cidr.empty() || direct_address(node).empty()) continue;
        // flannel's interface has the first address of the Node's CIDR.
        addresses.push_back(fmt::format("{}:{}", cidr.substr(0, cidr.find('/')), kKubeletPort));
        by_overlay_address[addresses.back()] = &node;
    }
    TRY(const auto silent, silent_of(addresses));
    addresses.clear();
    for (const std::string& address : silent)
        addresses.push_back(direct_address(*by_overlay_address[address]));
    auto direct = probe_ports(addresses, kProbeTimeout);
    for (const std::string& address : silent)
        if (const auto& node = *by_overlay_address[address];
            direct[direct_address(node)] == kPortOpen)
            names.push_back(string_at(node, "/metadata/name"));
    if (names.empty()) return {};
    return base::unavailable(
        fmt::format("The pods of {} are unreachable. Allow UDP 8472 between the nodes.",
                    fmt::join(names, ", ")));
}

}  // namespace tools
