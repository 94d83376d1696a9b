#pragma once
// The files and ports of a worker. They are apart from the control plane's, because its sandboxed
// server can write its own directories, and the worker's service runs what these files say as root.

#include "hosts/objects/cluster_profile.h"

namespace tools {

// For the operator's files.
inline constexpr const char* kWorkerDirectory = "/etc/coxswain-worker";
inline constexpr const char* kWorkerConfig = "/etc/coxswain-worker/config.yaml";
// Credentials, images, volumes, and a directory for each program.
inline constexpr const char* kWorkerState = "/var/lib/coxswain-worker";
inline constexpr const char* kWorkerRun = "/run/coxswain-worker";
// The service's current problems, one in each line.
inline constexpr const char* kWorkerStatus = "/run/coxswain-worker/status";
inline constexpr const char* kOwnRuntime = "/run/coxswain-worker/containerd.sock";
// Upstream's paths, which CSI drivers and CNI plugins expect.
inline constexpr const char* kKubeletRoot = "/var/lib/kubelet";
// Only for the host's own runtime. Another cluster may have left files there.
inline constexpr const char* kSharedCniConfig = "/etc/cni/net.d/10-coxswain.conflist";
inline constexpr const char* kOwnCniConfig = "/var/lib/coxswain-worker/cni/10-coxswain.conflist";
// In kWorkerState.
inline constexpr const char* kDnsCredentials = "coredns/pki";
// Also its group. Neither Debian nor systemd allocates this number.
inline constexpr unsigned kDnsUser = 60853;

inline constexpr std::uint16_t kBalancerPort = 6447, kKubeletPort = 10250;

inline std::string worker_file(std::string_view name) {
    return std::string(kWorkerState).append("/").append(name);
}

// kWorkerConfig.
struct WorkerConfig {
    std::string name;
    std::string address;                // "": the source address of the route to the API servers
    std::string host_directory;         // the --dir of the commands that apply to this worker
    std::vector<std::string> servers;   // HOST:PORT, in addition to the profile's
    std::vector<std::string> programs;  // directories that take precedence over the package
    std::string path;                   // the PATH of the join, which comes after the package
    std::string runtime_socket;         // of the host's CRI runtime; "": run containerd
    // With which the kubelet registers the Node.
    std::vector<std::string> labels;  // KEY=VALUE
    std::vector<std::string> taints;  // KEY[=VALUE]:EFFECT

    std::string runtime() const { return runtime_socket.empty() ? kOwnRuntime : runtime_socket; }
    std::string cni_file() const {
        return runtime_socket.empty() ? kOwnCniConfig : kSharedCniConfig;
    }
    bool operator==(const WorkerConfig&) const = default;
};

}  // namespace tools
