#include "hosts/worker/filter_rules.h"

#include <absl/strings/ascii.h>
#include <absl/strings/str_split.h>
#include <fmt/format.h>

#include "api/ip.h"
#include "api/published_ports.h"

namespace tools {

namespace {

using api::core::Service;

// The ptp plugin gives each interface a random name that begins with "veth". A new pod that gets
// the address of an earlier one is therefore not admitted in its place. A packet is dropped rather
// than rejected, so that TCP tries again.
constexpr const char* kGate = R"(table {table} {{
    set admitted {{ type ifname; }}
    chain from_pod {{
        iifgroup {probes} accept
        fib saddr . iif oif missing drop
        ip6 saddr fe80::/10 meta l4proto {{ tcp, udp, sctp }} drop
        ip daddr {dns} meta l4proto {{ tcp, udp }} th dport 53 accept
        ip saddr {pods} iifname != @admitted drop
    }}
    chain prerouting {{
        type filter hook prerouting priority raw;
        iifname "veth*" jump from_pod
    }}
    chain forward {{
        type filter hook forward priority filter - 10;
        oifname "veth*" ip daddr {pods} oifgroup != {probes} oifname != @admitted drop
    }}
}}
)";

// Before kube-proxy's DNAT, which hides the address that the client has used.
constexpr const char* kSourceRanges = R"(table {table} {{
{chains}    chain prerouting {{
        type filter hook prerouting priority mangle;
        ct direction reply accept
{jumps}    }}
}}
)";

const char* family_of(const api::IpAddress& address) {
    return address.v4 ? "ip" : "ip6";
}

// As for a cloud provider, the field takes precedence over the annotation.
std::vector<std::string> source_ranges_of(const Service& service) {
    const auto& field = service.spec().loadbalancersourceranges();
    if (!field.empty()) return {field.begin(), field.end()};
    const std::string annotated(
        api::annotation(service, "service.beta.kubernetes.io/load-balancer-source-ranges"));
    return absl::StrSplit(annotated, ',', absl::SkipWhitespace());
}

std::string allowing_chain(const std::string& name, const std::vector<std::string>& ranges) {
    std::string out = fmt::format("    chain {} {{\n", name);
    for (const std::string& range : ranges)
        if (const auto cidr = api::read_cidr(std::string(absl::StripAsciiWhitespace(range))))
            out += fmt::format("        {} saddr {}/{} return\n", family_of(cidr->address),
                               cidr->address.network(cidr->length).text(), cidr->length);
    return out + "        drop\n    }\n";
}

// A match for each address at which kube-proxy serves the ports of the Service.
std::vector<std::string> address_matches(const ClusterProfile& cluster, const Service& service) {
    std::vector<std::string> out;
    const auto add = [&](const std::string& text, const std::string& more) {
        if (const auto ip = api::read_ip(text))
            out.push_back(
                fmt::format("{} daddr {}{}", family_of(ip->address), ip->address.text(), more));
    };
    for (const auto& ingress : service.status().loadbalancer().ingress())
        add(ingress.ip(), "");
    for (const std::string& address : service.spec().externalips())
        add(address, "");
    // Only with the built-in network do we know which sources are pods.
    if (cluster.is_built_in()) add(service.spec().clusterip(), " ip saddr != " + cluster.pod_cidr);
    return out;
}

std::string jumps_to(const std::string& chain, const ClusterProfile& cluster,
                     const Service& service) {
    std::string out;
    for (const auto& port : service.spec().ports()) {
        const char* const protocol = port.protocol() == "UDP"    ? "udp"
                                     : port.protocol() == "SCTP" ? "sctp"
                                                                 : "tcp";
        const auto add = [&](const std::string& address, int number) {
            out +=
                fmt::format("        {} dport {} {} jump {}\n", protocol, number, address, chain);
        };
        for (const std::string& address : address_matches(cluster, service))
            add(address, port.port());
        if (port.nodeport() != 0) add("fib daddr type local", port.nodeport());
    }
    return out;
}

}  // namespace

std::string gate_rules(const ClusterProfile& cluster, const std::vector<std::string>& admitted) {
    std::string out =
        table_removal(kGateTable) +
        fmt::format(fmt::runtime(kGate), fmt::arg("table", std::string(kGateTable)),
                    fmt::arg("probes", int{kProbeDeviceGroup}),
                    fmt::arg("dns", cluster.dns_address), fmt::arg("pods", cluster.pod_cidr));
    for (const std::string& name : admitted)
        out += fmt::format("add element {} admitted {{ \"{}\" }}\n", kGateTable, name);
    return out;
}

std::string source_range_rules(const ClusterProfile& cluster,
                               const std::vector<api::Ptr<Service>>& services) {
    std::string chains, jumps;
    int count = 0;
    for (const auto& service : services) {
        const std::vector<std::string> ranges = source_ranges_of(*service);
        if (ranges.empty() || !api::wants_node_addresses(*service)) continue;
        const std::string chain = fmt::format("service_{}", ++count);
        chains += allowing_chain(chain, ranges);
        jumps += jumps_to(chain, cluster, *service);
    }
    if (count == 0) return "";
    return table_removal(kSourceRangeTable) +
           fmt::format(fmt::runtime(kSourceRanges),
                       fmt::arg("table", std::string(kSourceRangeTable)),
                       fmt::arg("chains", chains), fmt::arg("jumps", jumps));
}

std::string table_removal(std::string_view table) {
    return fmt::format("add table {0}\ndelete table {0}\n", table);
}

}  // namespace tools
