#pragma once
// The command lines and configuration files of upstream's node programs. Pure.

#include "hosts/worker/balancer.h"
#include "hosts/worker/host_facts.h"

namespace tools {

// Everything that they depend on.
struct WorkerView {
    WorkerConfig config;
    ClusterProfile cluster;
    HostFacts host;
    std::string address;
    std::string resolv_conf;  // the text of the host's
};

struct ProgramPlan {
    std::string name;  // also of its directory in kWorkerState
    std::vector<std::string> command;
    std::string config;  // the file "config" in that directory
    // The files and directories that it reads only at its start.
    std::vector<std::string> inputs;
    unsigned group = 0;  // that must be able to read that directory
};

// The copy of the operator's drop-ins that a program reads. The Supervisor keeps it.
std::string active_drop_ins(const std::string& program);

// In the order in which they stop.
inline constexpr const char* kProgramNames[] = {"kubelet",  "kube-proxy", "kube-router",
                                                "flanneld", "coredns",    "containerd"};

ProgramPlan plan_containerd(const WorkerView& view);
ProgramPlan plan_kubelet(const WorkerView& view);
ProgramPlan plan_kube_proxy(const WorkerView& view);
ProgramPlan plan_coredns(const WorkerView& view);
ProgramPlan plan_flannel(const WorkerView& view);
// Only its NetworkPolicy controller, which keeps its rules in the nftables table kPolicyTable.
ProgramPlan plan_kube_router(const WorkerView& view);
inline constexpr const char* kPolicyTable = "ip kube-router-filter-ipv4";
// After each sync, kube-router's wrapper writes here what it could not program.
inline constexpr const char* kPolicyFailures = "/run/coxswain-worker/policy-failures";
// In kWorkerState: the directory for registry_files().
inline constexpr const char* kRegistryFiles = "containerd/certs.d";

// For the balancer, with ca.crt and node.pem in `directory`.
std::string worker_kubeconfig(const std::string& directory, Entrance entrance);
std::vector<std::string> nameservers_in(const std::string& resolv_conf);
// For pods with the DNS policy Default, which cannot reach a resolver on the host's loopback.
std::string pod_resolv_conf(const WorkerView& view);
// `mtu` is that of the host's interface.
std::string cni_config(const std::string& node_cidr, int mtu);
// What a runtime passes to each plugin of that list.
std::string ptp_config(const std::string& node_cidr, int mtu);
std::string portmap_config();
// Replaces the table "coxswain" atomically.
std::string nftables_rules(const ClusterProfile& cluster);

// What containerd needs for the cluster's Registries. Pure.

// By their paths below a directory of containerd's registry.config_path.
std::map<std::string, std::string> registry_files(const Registries& registries);
// TOML tables for the end of containerd's configuration. `plugin` is the one that pulls images.
std::string registry_credentials(const Registries& registries, const std::string& plugin);

}  // namespace tools
