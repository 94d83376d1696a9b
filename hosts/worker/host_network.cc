#include "hosts/worker/host_network.h"

#include <absl/cleanup/cleanup.h>
#include <absl/strings/str_split.h>
#include <arpa/inet.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <linux/ethtool.h>
#include <linux/sockios.h>
#include <net/if.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <fstream>

#include "base/file.h"
#include "hosts/system/own_address.h"
#include "hosts/worker/filter_rules.h"
#include "hosts/worker/supervisor.h"

namespace tools {

namespace {

constexpr const char* kVxlanInterface = "flannel.1";
const std::string kForwardingMark = std::string(kWorkerRun) + "/forwarding";

bool control_interface(std::string_view name, unsigned long operation, ifreq* request) {
    name.copy(request->ifr_name, IFNAMSIZ - 1);
    const int fd = ::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    const absl::Cleanup close = [fd] { ::close(fd); };
    return ::ioctl(fd, operation, request) == 0;
}

// `verb` is iptables' --check, --append or --delete, and `side` its --source or --destination.
bool edit_forwarding(const WorkerView& view, const char* verb, const char* side) {
    return view.host.programs.contains("iptables") &&
           run_tool({view.host.program("iptables"), "--wait", verb, "FORWARD", side,
                     view.cluster.pod_cidr, "--jump", "ACCEPT"});
}

// nullopt if the DNS server at that IPv4 address does not respond. The name "" is the root.
std::optional<int> count_answers(const std::string& ip, const std::string& name) {
    // RFC 1035: a header with one question, the name, type A and class IN.
    std::string query{0, 1, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0};
    for (const absl::string_view label : absl::StrSplit(name, '.', absl::SkipEmpty()))
        query.append(1, char(label.size())).append(label.data(), label.size());
    query += {0, 0, 1, 0, 1};
    const sockaddr_in server{AF_INET, htons(53), {::inet_addr(ip.c_str())}};
    pollfd socket{::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0), POLLIN};
    const absl::Cleanup close = [&] { ::close(socket.fd); };
    unsigned char header[8] = {};  // it ends with the number of answers
    if (::connect(socket.fd, reinterpret_cast<const sockaddr*>(&server), sizeof server) == 0 &&
        ::send(socket.fd, query.data(), query.size(), 0) > 0 && ::poll(&socket, 1, 1000) == 1 &&
        ::recv(socket.fd, header, sizeof header, MSG_DONTWAIT) > 0)
        return header[7];
    return std::nullopt;
}

}  // namespace

void allow_forwarding(const WorkerView& view) {
    for (const char* side : {"--source", "--destination"})
        if (!edit_forwarding(view, "--check", side) && edit_forwarding(view, "--append", side))
            (void)update_file(kForwardingMark, "");
}

base::Status set_up_network(const WorkerView& view) {
    const char* forwarding = "/proc/sys/net/ipv4/ip_forward";
    if (base::read_file(forwarding).value_or("") != "1\n" &&
        !(std::ofstream(forwarding) << "1" << std::flush))
        return base::errno_error(errno, forwarding);
    if (!view.cluster.is_built_in()) {
        if (::access(kOwnCniConfig, F_OK) == 0 || ::access(kSharedCniConfig, F_OK) == 0)
            remove_built_in_network(view);
        return {};
    }
    TRY_VOID(run_tool({view.host.program("ip"), "address", "replace", view.cluster.dns_address,
                       "dev", "lo", "scope", "host"}));
    TRY_VOID(update_file(worker_file("nftables"), nftables_rules(view.cluster)));
    TRY_VOID(run_tool({view.host.program("nft"), "--file", worker_file("nftables")}));
    return {};
}

void remove_built_in_network(const WorkerView& view) {
    const std::string ip = view.host.program("ip");
    (void)run_tool({ip, "address", "delete", view.cluster.dns_address + "/32", "dev", "lo"});
    (void)run_tool({ip, "link", "delete", kVxlanInterface});
    for (const std::string table :
         {"ip coxswain", kGateTable, "ip flannel-ipv4", "ip6 flannel-ipv6"})
        (void)run_tool({view.host.program("nft"), "delete table " + table});
    (void)remove_policy_rules(view.host);
    // The same rules may be the operator's.
    if (::access(kForwardingMark.c_str(), F_OK) == 0)
        for (const char* side : {"--source", "--destination"})
            edit_forwarding(view, "--delete", side);
    ::unlink(kOwnCniConfig);
    ::unlink(kSharedCniConfig);
}

base::Result<int> mtu_at(const std::string& address) {
    TRY(const auto addresses, interface_addresses());
    for (const InterfaceAddress& one : addresses)
        if (ifreq request{}; one.ip.size() == 4 && one.ip == ip_bytes(address) &&
                             control_interface(one.interface, SIOCGIFMTU, &request))
            return request.ifr_mtu;
    return base::not_found(address + " is not an IPv4 address of this host");
}

base::Status tune_vxlan() {
    ethtool_value off{ETHTOOL_STXCSUM, 0};
    ifreq request{};
    request.ifr_data = reinterpret_cast<char*>(&off);
    if (control_interface(kVxlanInterface, SIOCETHTOOL, &request)) return {};
    return base::unavailable("flannel is not ready. Read " + worker_file("flanneld/log") + ".");
}

base::Status probe_service_rules(const HostFacts& host) {
    TRY(const std::string tables, run_tool({host.program("nft"), "list", "tables"}));
    if (tables.find(" kube-proxy") != tables.npos) return {};
    return base::unavailable("kube-proxy has no rules for Services. Read " +
                             worker_file("kube-proxy/log") + ".");
}

base::Status probe_policy_rules(const HostFacts& host) {
    const auto chain = run_tool(
        {host.program("nft"), fmt::format("list chain {} KUBE-ROUTER-FORWARD", kPolicyTable)});
    // The chain is empty until the first sync has ended.
    if (chain && chain->find("jump KUBE-NWPLCY-TAIL") != chain->npos) return {};
    return base::unavailable(
        "kube-router has written no rules for NetworkPolicy, so new pods have no network. Read " +
        worker_file("kube-router/log") + ".");
}

base::Status probe_policy_sync(bool has_rules) {
    const auto failures = base::read_file(kPolicyFailures);
    if (failures && !failures->empty())
        return base::unavailable("kube-router cannot program NetworkPolicy: " + *failures);
    if (failures || !has_rules) return {};
    return base::unavailable(
        "kube-router has not admitted any pod, so new pods have no network. It must be the one of "
        "the package coxswain-node that was released with this coxctl.");
}

base::Status remove_policy_rules(const HostFacts& host) {
    TRY_VOID(run_tool({host.program("nft"), table_removal(kPolicyTable)}));
    ::unlink(kPolicyFailures);
    return {};
}

base::Status probe_dns(const ClusterProfile& cluster) {
    const std::string name = "kubernetes.default.svc." + cluster.domain;
    if (count_answers(cluster.dns_address, name) > 0) return {};
    return base::unavailable(fmt::format("DNS at {} does not resolve {}. Read {}.",
                                         cluster.dns_address, name, worker_file("coredns/log")));
}

base::Status probe_resolvers(const std::string& resolv_conf) {
    const std::vector<std::string> resolvers = nameservers_in(resolv_conf);
    if (resolvers.empty())
        return base::unavailable(
            "/etc/resolv.conf cannot be read or names no resolver, so pods and image pulls resolve "
            "no outside name. Restore it, or the file that it links to.");
    for (int attempt = 0; attempt < 2; ++attempt)
        for (const std::string& ip : resolvers)
            if (ip.find(':') != ip.npos || count_answers(ip, "")) return {};
    return base::unavailable(fmt::format(
        "No resolver of this host responds to a query: {}. Correct /etc/resolv.conf, or the path "
        "to them.",
        fmt::join(resolvers, ", ")));
}

}  // namespace tools
