#pragma once
// The static pods of a kubeadm control-plane node. Blocking.

#include <map>
#include <string>
#include <vector>

#include "base/result.h"

namespace tools {

inline constexpr const char* kKubernetesDirectory = "/etc/kubernetes";
// Those that `coxswain server` replaces while etcd still runs.
inline constexpr const char* kStatelessPods[] = {"kube-apiserver", "kube-controller-manager",
                                                 "kube-scheduler"};

struct StaticPod {
    std::string image;
    // As "--flag=value", with paths as this host sees them.
    std::vector<std::string> arguments;
    // What the pod gives the process besides its arguments, and a service on the host lacks.
    std::vector<std::string> pod_only;
    // From HTTPS_PROXY and NO_PROXY, by the key of the setting.
    std::map<std::string, std::string> proxy_settings;

    std::vector<std::string> values(const std::string& flag) const;
    // The last of them, or `fallback`.
    std::string value(const std::string& flag, const std::string& fallback = "") const;
    // Changes the paths below `from` to paths below `to`.
    void move_paths(const std::string& from, const std::string& to);
};

class StaticPods {
  public:
    // `directory` is /etc/kubernetes or a copy of it.
    explicit StaticPods(std::string directory) : directory_(std::move(directory)) {}

    const std::string& directory() const { return directory_; }
    // Also finds a disabled pod. NotFound or InvalidArgument names the file.
    base::Result<StaticPod> read(const std::string& name) const;
    // Other files in the kubelet's directory that define this pod, such as backups. The kubelet
    // runs one of them when the manifest is moved away.
    std::vector<std::string> copies_of(const std::string& name) const;
    // Moves the manifest into or out of the kubelet's directory, durably. Does nothing if it is
    // already there.
    base::Status set_enabled(const std::string& name, bool enabled) const;

  private:
    std::string folder(bool enabled) const {
        return directory_ + (enabled ? "/manifests/" : "/manifests-before-coxswain/");
    }

    std::string directory_;
};

}  // namespace tools
