#pragma once
// What a worker needs to know about its host, and the checks of it. Blocking; main thread.

#include <filesystem>
#include <map>
#include <set>

#include "hosts/system/remove_tree.h"
#include "hosts/worker/layout.h"

namespace tools {

// The kubelet's cAdvisor asks only this socket to which pod a container belongs.
inline constexpr const char* kDefaultRuntime = "/run/containerd/containerd.sock";

// What decides the programs' configuration.
struct HostFacts {
    std::map<std::string, std::string> programs;  // the paths of those that exist, by name
    std::string kubelet_version;                  // or why it does not run
    std::string coredns_file;                     // without symbolic links
    bool has_containerd_1 = false;
    bool uses_systemd_cgroups = false;
    bool has_cgroup_v2 = true;
    bool has_overlayfs = true;  // that works in kWorkerState
    bool lacks_apparmor_parser = false;
    bool flanneld_lacks_iptables = false;
    bool may_lower_oom_score = true;

    std::string program(const std::string& name) const {
        return programs.contains(name) ? programs.at(name) : name;
    }
};

// What may stand in the way of a new worker.
struct HostObstacles {
    std::vector<std::string> confinements;  // what an unprivileged container withholds, as clauses
    std::set<std::string> missing_cgroups;
    std::map<std::string, std::string> missing_modules;  // the error of a trial, by module
    std::vector<std::string> unusable_paths;             // read-only or noexec
    std::vector<int> used_ports;
    std::vector<std::string> routes;     // the CIDRs of the host's networks
    std::vector<std::string> routed;     // those behind a gateway, and the resolvers as CIDRs
    std::vector<std::string> cni_files;  // that the host's runtime would prefer to ours
    std::vector<std::string> firewalls;  // the nftables chains that drop by default
    bool has_nested_cgroup = false;      // /sys/fs/cgroup is a container's part of cgroup v2
    bool has_busy_cgroup = false;        // that part has processes at its top
    bool has_wildcard_resolver = false;  // on port 53 of every address
    bool has_legacy_iptables = false;
    bool has_other_kubelet = false;
    bool has_other_containerd = false;  // at kDefaultRuntime
    bool lacks_runtime = false;         // at runtime_socket
    bool lacks_default_route = false;
};

// Each entry names its cure.
struct HostVerdict {
    std::vector<std::string> errors;
    std::vector<std::string> warnings;
};

// None of these three changes the host, except that the kernel may load modules.
std::map<std::string, std::string> find_programs(const WorkerConfig& config);
HostFacts inspect_host(const WorkerConfig& config);
HostObstacles find_obstacles(const WorkerConfig& config, const HostFacts& host);

// Pure.
HostVerdict judge_host(const WorkerConfig& config, const ClusterProfile& cluster,
                       const HostFacts& host, const HostObstacles& found);
// Whether the kubelet's version fits the cluster's. Pure.
base::Status check_kubelet(const HostFacts& host, const ClusterProfile& cluster);

// systemd-resolved's own list has the servers behind its stub, which pods cannot reach.
std::string host_resolv_conf();
// Where the package coxswain-node may be, each with bin/ and images/.
std::vector<std::string> package_directories();
// Its output and errors. If it fails or takes more than `seconds`, they are the error.
base::Result<std::string> run_tool(std::vector<std::string> command, int seconds = 60);

}  // namespace tools
