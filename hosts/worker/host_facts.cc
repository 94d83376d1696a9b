#include "hosts/worker/host_facts.h"

#include <fmt/format.h>
#include <linux/capability.h>
#include <linux/magic.h>
#include <sys/prctl.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <boost/algorithm/string/trim.hpp>

#include "api/codec/json.h"
#include "api/ip.h"
#include "base/file.h"
#include "base/program.h"
#include "hosts/system/own_address.h"
#include "hosts/upstream_flags/table.h"
#include "hosts/worker/programs.h"

namespace tools {

namespace {

enum class Need { kAlways, kOwnRuntime, kBuiltInNetwork, kOptional };

struct NodeProgram {
    const char* name;
    Need need;
    const char* package = "coxswain-node";
};

constexpr NodeProgram kNodePrograms[] = {
    {"kubelet", Need::kAlways},           {"kube-proxy", Need::kAlways},
    {"nft", Need::kAlways, "nftables"},   {"ip", Need::kAlways, "iproute2"},
    {"containerd", Need::kOwnRuntime},    {"containerd-shim-runc-v2", Need::kOwnRuntime},
    {"ctr", Need::kOwnRuntime},           {"runc", Need::kOwnRuntime},
    {"coredns", Need::kBuiltInNetwork},   {"ptp", Need::kBuiltInNetwork},
    {"loopback", Need::kBuiltInNetwork},  {"host-local", Need::kBuiltInNetwork},
    {"portmap", Need::kBuiltInNetwork},   {"flanneld", Need::kOptional},
    {"kube-router", Need::kOptional},     {"modprobe", Need::kOptional},
    {"apparmor_parser", Need::kOptional}, {"iptables", Need::kOptional},
    {"ip6tables", Need::kOptional},       {"setpriv", Need::kBuiltInNetwork, "util-linux"},
};

bool is_present(const std::string& path) {
    return ::access(path.c_str(), F_OK) == 0;
}

bool has_text(const base::Result<std::string>& text, std::string_view part) {
    return text && text->find(part) != text->npos;
}

// The one in which `path` is, or would be created.
struct statfs file_system_of(fs::path path) {
    struct statfs out {};
    while (::statfs(path.c_str(), &out) != 0 && path.has_relative_path())
        path = path.parent_path();
    return out;
}

boost::json::value tool_json(std::vector<std::string> command) {
    return api::parse_json(run_tool(std::move(command)).value_or("")).value_or(nullptr);
}

std::vector<std::string> find_confinements(const HostFacts& host) {
    std::vector<std::string> out;
    for (const auto& [capability, name] :
         {std::pair(CAP_SYS_ADMIN, "CAP_SYS_ADMIN"), {CAP_NET_ADMIN, "CAP_NET_ADMIN"}})
        if (::prctl(PR_CAPBSET_READ, capability) == 0)
            out.push_back(fmt::format("root lacks {}", name));
    // With cgroup v1, systemd makes the directory of the hierarchies read-only on any host.
    for (const std::string path :
         {"/proc/sys/net", host.has_cgroup_v2 ? "/sys/fs/cgroup" : "/sys/fs/cgroup/memory"})
        if (is_present(path) && (file_system_of(path).f_flags & ST_RDONLY) != 0)
            out.push_back(path + " is read-only");
    // The initial user namespace maps all 2^32 - 1 IDs.
    if (const auto ids = base::read_file("/proc/self/uid_map"); ids && !has_text(ids, "4294967295"))
        out.emplace_back("root is that of a user namespace");
    return out;
}

void find_network_obstacles(const HostFacts& host, HostObstacles* out) {
    const std::string nft = host.program("nft"), ip = host.program("ip");
    const std::map<std::string, std::vector<std::string>> trials{
        {"veth", {ip, "link", "add", "type", "veth"}},
        {"vxlan", {ip, "link", "add", "type", "vxlan", "id", "1", "dstport", "8472"}},
        {"nft_masq",
         {nft,
          "add table t; add chain t c { type nat hook postrouting priority 0; }; "
          "add rule t c ct state new masquerade"}}};
    for (auto [module, command] : trials) {
        if (!command.front().starts_with('/')) continue;  // it is reported as missing
        command.insert(command.begin(), {"unshare", "--net"});
        if (const auto done = run_tool(command); !done)
            out->missing_modules[module] = done.error().message;
    }
    for (const auto& route : array_at(tool_json({ip, "-json", "route"}), "")) {
        const std::string to = string_at(route, "/dst");
        if (string_at(route, "/scope") == "link")
            out->routes.push_back(to);
        else if (!string_at(route, "/gateway").empty() && to != "default")
            out->routed.push_back(to.find('/') == to.npos ? to + "/32" : to);
    }
    for (const std::string& resolver : nameservers_in(host_resolv_conf()))
        out->routed.push_back(resolver + "/32");
    // DNS's own address does not exist yet. Only a wildcard listener also takes this one.
    out->has_wildcard_resolver = !can_listen("127.53.53.53", 53);
    out->lacks_default_route =
        tool_json({ip, "-json", "route", "show", "default"}) == boost::json::array();
    for (const auto& entry : array_at(tool_json({nft, "--json", "list", "chains"}), "/nftables")) {
        const std::string hook = string_at(entry, "/chain/hook");
        const std::string table = string_at(entry, "/chain/table");
        if ((hook == "input" || hook == "forward") &&
            (string_at(entry, "/chain/policy") == "drop" || table == "firewalld"))
            out->firewalls.push_back(table + " " + string_at(entry, "/chain/name"));
    }
    out->has_legacy_iptables = has_text(base::read_file("/proc/net/ip_tables_names"), "filter");
}

void judge_programs(const WorkerConfig& config, const ClusterProfile& cluster,
                    const HostFacts& host, HostVerdict* out) {
    std::map<std::string, std::vector<std::string>> missing;  // by package
    for (const auto& [name, need, package] : kNodePrograms)
        if (!host.programs.contains(name) &&
            (need == Need::kAlways ||
             (need == Need::kOwnRuntime && config.runtime_socket.empty()) ||
             (cluster.is_built_in() && need == Need::kBuiltInNetwork)))
            missing[package].emplace_back(name);
    for (const auto& [package, names] : missing)
        out->errors.push_back(
            fmt::format("No executable found for {}. Install the package {}, or pass --programs "
                        "DIRECTORY.",
                        fmt::join(names, ", "), package));
    if (cluster.is_built_in() && missing.empty() && !host.programs.contains("flanneld"))
        out->warnings.emplace_back(
            "Without flanneld, this must be the only Node. Install the package coxswain-node.");
    if (cluster.is_built_in() && host.flanneld_lacks_iptables)
        out->warnings.push_back(
            host.program("flanneld") +
            " exits without iptables and ip6tables, so pods cannot reach other Nodes. Install the "
            "package iptables.");
    if (const auto fits = check_kubelet(host, cluster); !fits && host.programs.contains("kubelet"))
        out->errors.push_back(fits.error().message);
}

void judge_network(const ClusterProfile& cluster, const HostObstacles& found, HostVerdict* out) {
    for (const auto& [module, error] : found.missing_modules)
        if (module != "vxlan" || cluster.is_built_in())
            out->errors.push_back(fmt::format(
                "The kernel lacks {0} ({1}). Install its modules, and run modprobe {0}.", module,
                error));
    for (const int port : found.used_ports)
        out->errors.push_back(fmt::format(
            "Port {0} is in use. Stop the process that ss -ltnp sport = {0} shows.", port));
    if (cluster.is_built_in() && found.has_wildcard_resolver)
        out->errors.push_back(fmt::format(
            "A resolver listens on port 53 of every address, and the cluster's DNS needs {}. Give "
            "the process that ss -ltnp sport = 53 shows a list of addresses: for dnsmasq, set "
            "bind-interfaces and listen-address.",
            cluster.dns_address));
    for (const auto& [key, text] : {std::pair("cluster-cidr", cluster.pod_cidr),
                                    {"service-cluster-ip-range", cluster.service_cidr}}) {
        const auto own = api::read_cidr(text);
        if (!own) continue;
        std::vector<std::string> hidden;
        for (const std::string& route : found.routes)
            if (const auto other = api::read_cidr(route);
                other && (own->holds(other->address) || other->holds(own->address)))
                hidden.push_back(route);
        // A route for all of the range may be meant for it, and a wider one loses only a part.
        // Another CNI plugin has routes of its own.
        for (const std::string& route : found.routed)
            if (const auto other = api::read_cidr(route);
                other && own->holds(other->address) && other->length > own->length &&
                route != cluster.dns_address + "/32" &&
                (cluster.is_built_in() || text == cluster.service_cidr))
                hidden.push_back(route);
        if (!hidden.empty())
            out->errors.push_back(
                fmt::format("The host's network {0} overlaps the cluster's {1}. Remove it, or "
                            "create the cluster with --set \"{2}: OTHER-CIDR\".",
                            fmt::join(hidden, " and "), text, key));
    }
    if (cluster.is_built_in() && !found.cni_files.empty())
        out->errors.push_back(
            fmt::format("The host's runtime would use the CNI configuration {}. Remove it.",
                        fmt::join(found.cni_files, ", ")));
    const std::string allow = fmt::format(
        "Allow input and forwarding from and to {}, and TCP 10250 and UDP 8472 from the other "
        "nodes.",
        cluster.pod_cidr);
    if (!found.firewalls.empty())
        out->warnings.push_back(fmt::format("A firewall drops packets by default ({}). {}",
                                            fmt::join(found.firewalls, ", "), allow));
    if (found.has_legacy_iptables)
        out->warnings.push_back("The rules of iptables-legacy apply beside nftables. " + allow);
    if (found.lacks_default_route)
        out->warnings.push_back(
            "Without a default route, the host itself cannot reach Services. Add one, or a route "
            "for " +
            cluster.service_cidr + ".");
}

void judge_cgroups(const HostObstacles& found, HostVerdict* out) {
    for (const std::string& name : found.missing_cgroups)
        out->errors.push_back(
            found.has_nested_cgroup
                ? fmt::format("This container lacks the {} cgroup. Enable that controller in "
                              "cgroup.subtree_control of its parent, on the container's host.",
                              name)
                : fmt::format("The {0} cgroup is disabled. Remove cgroup_disable={0} from the "
                              "kernel's command line, or on a Raspberry Pi add cgroup_enable={0}, "
                              "and reboot.",
                              name));
    // See "No Internal Process Constraint" in the kernel's cgroup-v2.rst.
    if (found.has_busy_cgroup)
        out->errors.emplace_back(
            "This container's processes are in its top cgroup, so the kubelet cannot create "
            "cgroups for pods. Move them with: mkdir /sys/fs/cgroup/init; for p in $(cat "
            "/sys/fs/cgroup/cgroup.procs); do echo $p >/sys/fs/cgroup/init/cgroup.procs; "
            "done 2>/dev/null");
}

}  // namespace

base::Result<std::string> run_tool(std::vector<std::string> command, int seconds) {
    const std::string name = fs::path(command.front()).filename();
    TRY(auto run, base::run_program({.command = std::move(command), .merges_errors = true},
                                    std::chrono::seconds(seconds)));
    boost::trim(run.output);
    if (run.exit.is_success()) return std::move(run.output);
    return base::unavailable(fmt::format("{} failed: {:?}", name, run.output.substr(0, 300)));
}

std::string host_resolv_conf() {
    std::string text = base::read_file("/etc/resolv.conf").value_or("");
    if (text.find("127.0.0.53") == text.npos) return text;
    return base::read_file("/run/systemd/resolve/resolv.conf").value_or(text);
}

std::vector<std::string> package_directories() {
    return {"/usr/local/lib/coxswain-node", "/usr/lib/coxswain-node"};
}

std::map<std::string, std::string> find_programs(const WorkerConfig& config) {
    std::vector<std::string> directories = config.programs;
    for (const std::string& package : package_directories())
        directories.push_back(package + "/bin");
    const std::string path =
        config.path + ":/usr/sbin:/usr/bin:/sbin:/opt/cni/bin:/usr/lib/cni:/usr/libexec/cni";
    for (const auto& directory : hosts::upstream_flags::split_fields(path, ':'))
        if (directory.starts_with('/')) directories.emplace_back(directory);
    std::map<std::string, std::string> out;
    for (const NodeProgram& program : kNodePrograms)
        for (const std::string& directory : directories)
            if (const std::string file = directory + "/" + program.name;
                !out.contains(program.name) && ::access(file.c_str(), X_OK) == 0)
                out[program.name] = file;
    return out;
}

HostFacts inspect_host(const WorkerConfig& config) {
    HostFacts out{find_programs(config)};
    std::error_code ignored;
    out.coredns_file = fs::canonical(out.program("coredns"), ignored);
    const auto kubelet = run_tool({out.program("kubelet"), "--version"});
    out.kubelet_version =
        kubelet ? kubelet->substr(kubelet->rfind(' ') + 1) : kubelet.error().message;
    const auto containerd = run_tool({out.program("containerd"), "--version"});
    out.has_containerd_1 = has_text(containerd, " 1.") || has_text(containerd, " v1.");
    // The kubelet cannot ask containerd 1 for its driver, and pods restart forever if they differ.
    out.uses_systemd_cgroups =
        has_systemd() &&
        (config.runtime_socket.find("containerd") == std::string::npos ||
         has_text(run_tool({"containerd", "config", "dump"}), "SystemdCgroup = true"));
    out.has_cgroup_v2 = is_present("/sys/fs/cgroup/cgroup.controllers");
    const auto type = file_system_of(worker_file("containerd")).f_type;
    out.has_overlayfs = type != OVERLAYFS_SUPER_MAGIC && type != NFS_SUPER_MAGIC &&
                        type != ECRYPTFS_SUPER_MAGIC &&
                        (has_text(base::read_file("/proc/filesystems"), "\toverlay\n") ||
                         run_tool({out.program("modprobe"), "overlay"}));
    out.lacks_apparmor_parser =
        has_text(base::read_file("/sys/module/apparmor/parameters/enabled"), "Y") &&
        !out.programs.contains("apparmor_parser");
    // Upstream's runs both at its start, even in nftables mode. See packaging/node/build.py.
    out.flanneld_lacks_iptables =
        out.programs.contains("flanneld") &&
        !(out.programs.contains("iptables") && out.programs.contains("ip6tables")) &&
        !has_text(run_tool({out.program("flanneld"), "--version"}), "+coxswain");
    out.may_lower_oom_score = ::prctl(PR_CAPBSET_READ, CAP_SYS_RESOURCE) == 1;
    return out;
}

HostObstacles find_obstacles(const WorkerConfig& config, const HostFacts& host) {
    HostObstacles out{find_confinements(host)};
    // The real root has no type.
    out.has_nested_cgroup = is_present("/sys/fs/cgroup/cgroup.type");
    out.has_busy_cgroup =
        out.has_nested_cgroup && has_text(base::read_file("/sys/fs/cgroup/cgroup.procs"), "\n");
    const std::string controllers =
        boost::trim_copy(base::read_file("/sys/fs/cgroup/cgroup.controllers").value_or("")) + " ";
    for (const std::string name : {"cpu", "cpuset", "memory", "pids"})
        if (host.has_cgroup_v2 ? !has_text(controllers, name + " ")
                               : !is_present("/sys/fs/cgroup/" + name))
            out.missing_cgroups.insert(name);
    for (const std::string path :
         {kWorkerDirectory, kWorkerState, kKubeletRoot, kSharedCniConfig, "/var/log/pods"})
        if ((file_system_of(path).f_flags & (ST_RDONLY | (path == kWorkerState ? ST_NOEXEC : 0))) !=
            0)
            out.unusable_paths.push_back(path);
    for (const int port : {int{kBalancerPort}, 10248, 10249, int{kKubeletPort}, 10256})
        if (!can_listen("0.0.0.0", std::uint16_t(port))) out.used_ports.push_back(port);
    out.has_other_kubelet = is_present("/etc/kubernetes/kubelet.conf") ||
                            !entries_of(std::string(kKubeletRoot) + "/pods").empty();
    std::error_code ignored;
    out.has_other_containerd =
        config.runtime_socket.empty() && fs::is_socket(kDefaultRuntime, ignored);
    out.lacks_runtime =
        !config.runtime_socket.empty() && !fs::is_socket(config.runtime_socket, ignored);
    // A runtime takes the first file.
    if (const fs::path own = kSharedCniConfig; !config.runtime_socket.empty())
        for (const fs::path& file : entries_of(own.parent_path()))
            if (file < own && (file.extension() == ".conf" || file.extension() == ".conflist" ||
                               file.extension() == ".json"))
                out.cni_files.push_back(file);
    find_network_obstacles(host, &out);
    return out;
}

base::Status check_kubelet(const HostFacts& host, const ClusterProfile& cluster) {
    const int minor = api::release_of_version(host.kubelet_version).value_or(api::Release()).minor;
    const int oldest = cluster.minor - api::kMaxKubeletSkew;
    if (oldest <= minor && minor <= cluster.minor) return {};
    return base::invalid_argument(fmt::format(
        "The kubelet ({}) {} the cluster. Install one from 1.{} to 1.{}{}.", host.kubelet_version,
        minor > cluster.minor ? "is newer than" : "cannot be used with", oldest, cluster.minor,
        minor > cluster.minor ? ", or run coxctl upgrade --kubernetes first" : ""));
}

HostVerdict judge_host(const WorkerConfig& config, const ClusterProfile& cluster,
                       const HostFacts& host, const HostObstacles& found) {
    HostVerdict out;
    judge_programs(config, cluster, host, &out);
    // The trials fail for the same reason, so their findings would name the wrong cause.
    if (!found.confinements.empty()) {
        out.errors.push_back(
            fmt::format("This looks like an unprivileged container: {}. A worker needs a host, or "
                        "a container such as that of docker run --privileged.",
                        fmt::join(found.confinements, ", ")));
        return out;
    }
    judge_network(cluster, found, &out);
    judge_cgroups(found, &out);
    for (const std::string& path : found.unusable_paths)
        out.errors.push_back(path +
                             " is on a read-only or noexec file system. Remount that with "
                             "rw,exec, or mount another one there.");
    if (found.has_other_kubelet)
        out.errors.emplace_back(
            "Another kubelet has files in /etc/kubernetes or /var/lib/kubelet/pods. Remove that "
            "node first, for example with kubeadm reset.");
    if (found.lacks_runtime)
        out.errors.push_back("--runtime-socket " + config.runtime_socket +
                             " is not a socket. Start the runtime.");
    if (found.has_other_containerd)
        out.warnings.push_back(
            fmt::format("Another containerd is running, so the kubelet's /metrics/cadvisor will "
                        "not name containers. "
                        "Disable it, or use it with --runtime-socket {}.",
                        kDefaultRuntime));
    if (!host.has_cgroup_v2)
        out.warnings.emplace_back(
            "The host uses cgroup v1, which Kubernetes has deprecated. Boot it with "
            "systemd.unified_cgroup_hierarchy=1.");
    if (!host.has_overlayfs && config.runtime_socket.empty())
        out.warnings.push_back(
            fmt::format("overlayfs does not work in {}, so each container copies its image. Mount "
                        "ext4 or XFS there, and run modprobe overlay.",
                        kWorkerState));
    if (host.lacks_apparmor_parser)
        out.warnings.emplace_back(
            "Without apparmor_parser, containers run without AppArmor. Install the package "
            "apparmor.");
    return out;
}

}  // namespace tools
