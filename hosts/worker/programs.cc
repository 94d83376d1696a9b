#include "hosts/worker/programs.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <sstream>

#include "api/codec/quote.h"
#include "api/ip.h"
#include "api/worker_names.h"
#include "hosts/worker/worker_config.h"

namespace tools {

namespace {

// packaging/node/build.py uses the same name.
constexpr const char* kPauseImage = "registry.k8s.io/pause:3.10.2";

constexpr const char* kContainerdConfig = R"(version = {version}
root = "{state}/containerd/root"
state = "{run}/containerd"
imports = ["{drop_ins}/*.toml"]
disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.nri.v1.nri"]
[grpc]
address = "{socket}"
)";

constexpr const char* kContainerd1Images = R"([plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "{pause}"
registry.config_path = "/etc/containerd/certs.d{more_hosts}"
containerd.snapshotter = "{snapshotter}"
cni.bin_dir = {first_cni}
)";

constexpr const char* kContainerd2Images = R"([plugins."io.containerd.cri.v1.images"]
pinned_images.sandbox = "{pause}"
registry.config_path = "/etc/containerd/certs.d{more_hosts}"
snapshotter = "{snapshotter}"
use_local_image_pull = true
[plugins."io.containerd.cri.v1.runtime"]
cni.bin_dirs = [{first_cni}, {cni}]
)";

constexpr const char* kContainerdRuntime = R"(cni.conf_dir = {cni_files}
disable_apparmor = {no_apparmor}
restrict_oom_score_adj = {restrict_oom}
containerd.runtimes.runc.runtime_type = "io.containerd.runc.v2"
containerd.runtimes.runc.options.BinaryName = {runc}
containerd.runtimes.runc.options.SystemdCgroup = {systemd}
)";

// The service renews both certificates.
constexpr const char* kKubeletConfig = R"(apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: {{x509: {{clientCAFile: {state}/pki/ca.crt}}}}
tlsCertFile: {state}/pki/serving.pem
tlsPrivateKeyFile: {state}/pki/serving.pem
containerRuntimeEndpoint: {runtime}
cgroupDriver: {driver}
clusterDNS: ["{dns}"]
clusterDomain: "{domain}"
resolvConf: {state}/resolv.conf
volumePluginDir: /var/lib/kubelet/volumeplugins
failCgroupV1: false
failSwapOn: false
makeIPTablesUtilChains: false
)";

// The kernel sizes the conntrack table by the host's memory.
constexpr const char* kProxyConfig = R"(apiVersion: kubeproxy.config.k8s.io/v1alpha1
kind: KubeProxyConfiguration
clientConnection: {{kubeconfig: {state}/pki/kube-proxy.kubeconfig}}
mode: nftables
clusterCIDR: {pods}
conntrack: {{maxPerCore: 0}}
nodePortAddresses: [{node_ports}]
)";

constexpr const char* kCorefile = R"(. {{
    bind {dns}
    kubernetes {domain} in-addr.arpa ip6.arpa {{
        kubeconfig {pki}/kubeconfig node
        pods insecure
        fallthrough in-addr.arpa ip6.arpa
    }}
    import {drop_ins}/*.conf
    {forward}
    cache 30
    errors
    loadbalance
}}
)";

// Untracked packets bypass kube-proxy's rules for the Service kube-dns, as with NodeLocal DNSCache.
// portmap sets route_localnet, which would open the host's loopback to a pod with a hostPort.
constexpr const char* kNftablesRules = R"(add table ip coxswain
delete table ip coxswain
table ip coxswain {{
    chain dns {{
        ip daddr {dns} notrack
        ip saddr {dns} notrack
    }}
    chain prerouting {{
        type filter hook prerouting priority raw;
        iif != lo ip daddr 127.0.0.0/8 drop
        jump dns
    }}
    chain output {{ type filter hook output priority raw; jump dns; }}
    chain postrouting {{
        type nat hook postrouting priority srcnat + 10;
        ip saddr {pods} ip daddr != {pods} masquerade fully-random
    }}
}}
)";

// No pod outlives a reboot, so no address should. Left to itself, portmap prefers iptables,
// whose shared tables coxctl leave cannot delete.
constexpr const char* kCniNetwork = R"("cniVersion": "1.0.0", "name": "coxswain")";
constexpr const char* kCniPtp = R"("type": "ptp", "mtu": {}, "ipam": {{"type": "host-local",
    "dataDir": "{}/addresses", "ranges": [[{{"subnet": {}}}]], "routes": [{{"dst": "0.0.0.0/0"}}]}})";
constexpr const char* kCniPortmap =
    R"("type": "portmap", "backend": "nftables", "capabilities": {"portMappings": true})";

std::string ptp_fields(const std::string& node_cidr, int mtu) {
    constexpr int kVxlanOverhead = 50;
    return fmt::format(kCniPtp, mtu - kVxlanOverhead, kWorkerRun, api::json_quote(node_cidr));
}

// Replaces the names that the templates share, and those in `more`. fmt 12.1 overruns its list of
// named arguments unless they are temporaries.
template <class... More>
std::string fill(const std::string& text, const ClusterProfile& cluster, More... more) {
    return fmt::format(fmt::runtime(text), fmt::arg("state", kWorkerState),
                       fmt::arg("run", kWorkerRun), fmt::arg("dns", cluster.dns_address),
                       fmt::arg("domain", cluster.domain), std::move(more)...);
}

std::vector<std::string> containerd_command(const WorkerView& view) {
    std::vector<std::string> out{view.host.program("containerd"), "--config",
                                 worker_file("containerd/config")};
    const Registries& registries = view.cluster.registries;
    if (registries.proxy.empty()) return out;
    std::vector<std::string> direct = registries.no_proxy;
    direct.insert(direct.end(), {view.cluster.pod_cidr, view.cluster.service_cidr});
    out.insert(out.begin(),
               {"env", "HTTPS_PROXY=" + registries.proxy, "HTTP_PROXY=" + registries.proxy,
                "NO_PROXY=" + comma_separated(direct)});
    return out;
}

// A line of the kubelet's configuration, or "".
std::string kubelet_taints(const WorkerConfig& config) {
    std::vector<std::string> items;
    for (const std::string& text : config.taints)
        if (const auto taint = parse_node_taint(text))
            items.push_back(fmt::format("{{key: {}, value: {}, effect: {}}}",
                                        api::json_quote(taint->key), api::json_quote(taint->value),
                                        taint->effect));
    return items.empty() ? "" : fmt::format("registerWithTaints: [{}]\n", fmt::join(items, ", "));
}

// Of a line of resolv.conf, or "".
std::string nameserver_in(const std::string& line) {
    std::string key, value;
    std::istringstream(line) >> key >> value;
    return key == "nameserver" ? value : "";
}

}  // namespace

std::string active_drop_ins(const std::string& program) {
    return worker_file(program + "/drop-ins");
}

std::vector<std::string> nameservers_in(const std::string& resolv_conf) {
    std::vector<std::string> out;
    for (const std::string& line : lines_of(resolv_conf))
        if (const std::string ip = nameserver_in(line); api::read_ip(ip)) out.push_back(ip);
    return out;
}

ProgramPlan plan_containerd(const WorkerView& view) {
    const HostFacts& host = view.host;
    const std::string usual = "/opt/cni/bin";
    const std::string cni = host.programs.contains("ptp")
                                ? std::filesystem::path(host.program("ptp")).parent_path().string()
                                : usual;
    const std::filesystem::path cni_file =
        view.cluster.is_built_in() ? kOwnCniConfig : kSharedCniConfig;
    const Registries& registries = view.cluster.registries;
    // The host's own file for a registry takes precedence.
    const std::string more_hosts =
        view.cluster.has_registries ? ":" + worker_file(kRegistryFiles) : "";
    return {
        "containerd",
        containerd_command(view),
        fill(std::string(kContainerdConfig) +
                 (host.has_containerd_1 ? kContainerd1Images : kContainerd2Images) +
                 kContainerdRuntime,
             view.cluster, fmt::arg("version", host.has_containerd_1 ? 2 : 3),
             fmt::arg("socket", kOwnRuntime), fmt::arg("pause", kPauseImage),
             fmt::arg("snapshotter", host.has_overlayfs ? "overlayfs" : "native"),
             fmt::arg("first_cni", api::json_quote(view.cluster.is_built_in() ? cni : usual)),
             fmt::arg("cni", api::json_quote(view.cluster.is_built_in() ? usual : cni)),
             fmt::arg("cni_files", api::json_quote(cni_file.parent_path().string())),
             fmt::arg("drop_ins", active_drop_ins("containerd")),
             fmt::arg("no_apparmor", host.lacks_apparmor_parser),
             fmt::arg("restrict_oom", !host.may_lower_oom_score),
             fmt::arg("runc", api::json_quote(host.program("runc"))),
             fmt::arg("more_hosts", std::string(more_hosts)),
             fmt::arg("systemd", host.uses_systemd_cgroups)) +
            registry_credentials(registries, host.has_containerd_1 ? "io.containerd.grpc.v1.cri"
                                                                   : "io.containerd.cri.v1.images"),
        {}};
}

ProgramPlan plan_kubelet(const WorkerView& view) {
    std::vector<std::string> labels = view.config.labels;
    labels.push_back(fmt::format("{}=true", api::kWorkerLabel));
    return {"kubelet",
            {view.host.program("kubelet"), "--config=" + worker_file("kubelet/config"),
             "--config-dir=" + active_drop_ins("kubelet"),
             "--kubeconfig=" + worker_file("pki/kubelet.kubeconfig"),
             "--hostname-override=" + view.config.name, "--node-ip=" + view.address,
             "--node-labels=" + comma_separated(labels)},
            fill(kKubeletConfig, view.cluster,
                 fmt::arg("runtime", api::json_quote("unix://" + view.config.runtime())),
                 fmt::arg("driver", view.host.uses_systemd_cgroups ? "systemd" : "cgroupfs")) +
                kubelet_taints(view.config),
            {worker_file("pki")}};
}

ProgramPlan plan_kube_proxy(const WorkerView& view) {
    std::vector<std::string> node_ports = view.cluster.node_port_addresses;
    for (std::string& cidr : node_ports)
        cidr = api::json_quote(cidr);
    return {
        "kube-proxy",
        {view.host.program("kube-proxy"), "--config=" + worker_file("kube-proxy/config"),
         "--hostname-override=" + view.config.name},
        fill(kProxyConfig, view.cluster, fmt::arg("pods", api::json_quote(view.cluster.pod_cidr)),
             fmt::arg("node_ports", fmt::to_string(fmt::join(node_ports, ", ")))),
        {worker_file("pki")}};
}

// It runs on the host's network, so a resolver on loopback is no loop.
ProgramPlan plan_coredns(const WorkerView& view) {
    std::string servers;
    for (const std::string& ip : nameservers_in(view.resolv_conf))
        if (ip != view.cluster.dns_address) servers += " " + ip;
    // The way to the program's directory may be open only to root.
    const std::filesystem::path program = view.host.coredns_file;
    const std::string user = std::to_string(kDnsUser), only_port_53 = "=-all,+net_bind_service";
    return {"coredns",
            {"env", "-C", program.parent_path(), view.host.program("setpriv"), "--reuid=" + user,
             "--regid=" + user, "--clear-groups", "--no-new-privs", "--bounding-set" + only_port_53,
             "--inh-caps" + only_port_53, "--ambient-caps" + only_port_53,
             "./" + program.filename().string(), "-conf", worker_file("coredns/config")},
            fill(kCorefile, view.cluster, fmt::arg("pki", worker_file(kDnsCredentials)),
                 fmt::arg("drop_ins", active_drop_ins("coredns")),
                 fmt::arg("forward", servers.empty() ? "" : "forward ." + servers)),
            {worker_file(kDnsCredentials)},
            kDnsUser};
}

ProgramPlan plan_flannel(const WorkerView& view) {
    return {
        "flanneld",
        {"env", "NODE_NAME=" + view.config.name, view.host.program("flanneld"), "--kube-subnet-mgr",
         "--kubeconfig-file=" + worker_file("pki/kubeconfig"),
         "--net-config-path=" + worker_file("flanneld/config"), "--iface=" + view.address,
         fmt::format("--subnet-file={}/subnet.env", kWorkerRun), "--iptables-forward-rules=false"},
        fmt::format(
            R"({{"Network": "{}", "EnableNFTables": true, "Backend": {{"Type": "vxlan"}}}})",
            view.cluster.pod_cidr),
        {worker_file("pki")}};
}

// Policies do not apply to DNS at the address that it takes for the range of Services.
ProgramPlan plan_kube_router(const WorkerView& view) {
    return {
        "kube-router",
        {"env", std::string("FAILURES_FILE=") + kPolicyFailures, view.host.program("kube-router"),
         "--run-router=false", "--run-service-proxy=false", "--use-nftables-for-netpol",
         "--kubeconfig=" + worker_file("pki/kubeconfig"), "--hostname-override=" + view.config.name,
         "--service-cluster-ip-range=" + view.cluster.dns_address + "/32"},
        "",
        {worker_file("pki")}};
}

std::string worker_kubeconfig(const std::string& directory, Entrance entrance) {
    return fmt::format(R"(apiVersion: v1
kind: Config
current-context: node
contexts: [{{name: node, context: {{cluster: node, user: node}}}}]
clusters:
- name: node
  cluster: {{server: "{0}", tls-server-name: 127.0.0.1, certificate-authority: {1}/ca.crt}}
users: [{{name: node, user: {{client-certificate: {1}/node.pem, client-key: {1}/node.pem}}}}]
)",
                       balancer_url(entrance, kBalancerPort), directory);
}

std::string pod_resolv_conf(const WorkerView& view) {
    std::string out;
    bool has_server = false;
    for (const std::string& line : lines_of(view.resolv_conf)) {
        const std::string ip = nameserver_in(line);
        if (ip.starts_with("127.") || ip == "::1") continue;
        has_server = has_server || !ip.empty();
        out += line + "\n";
    }
    if (has_server || !view.cluster.is_built_in()) return out;
    return out + "nameserver " + view.cluster.dns_address + "\n";
}

std::string cni_config(const std::string& node_cidr, int mtu) {
    return fmt::format("{{{}, \"plugins\": [\n  {{{}}},\n  {{{}}}]}}\n", kCniNetwork,
                       ptp_fields(node_cidr, mtu), kCniPortmap);
}

std::string ptp_config(const std::string& node_cidr, int mtu) {
    return fmt::format("{{{}, {}}}\n", kCniNetwork, ptp_fields(node_cidr, mtu));
}

std::string portmap_config() {
    return fmt::format("{{{}, {}}}\n", kCniNetwork, kCniPortmap);
}

std::string nftables_rules(const ClusterProfile& cluster) {
    return fill(kNftablesRules, cluster, fmt::arg("pods", cluster.pod_cidr));
}

}  // namespace tools
