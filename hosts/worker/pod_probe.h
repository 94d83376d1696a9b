#pragma once
// PodProbe: sees the network as a pod does, from two network namespaces that the CNI plugin has set
// up. They end with this object or its process. Blocking; main thread.

#include <array>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "hosts/worker/programs.h"

namespace tools {

class PodProbe {
  public:
    // `cni` is ptp_config(). It takes two of the Node's pod addresses.
    static base::Result<std::unique_ptr<PodProbe>> open(const HostFacts& host,
                                                        const std::string& cni);
    ~PodProbe();
    PodProbe(const PodProbe&) = delete;
    PodProbe& operator=(const PodProbe&) = delete;

    const std::string& cni() const { return cni_; }

    // Each error names its cure.
    // Whether the host forwards packets from one pod to another.
    base::Status reaches_pod(const ClusterProfile& cluster) const;
    // Whether the Service kubernetes responds.
    base::Status reaches_service(const ClusterProfile& cluster) const;
    base::Status resolves_names(const ClusterProfile& cluster) const;
    // An error if the host reaches the first resolver in pod_resolv_conf(), and a pod does not.
    base::Status has_egress(const WorkerView& view) const;
    // An error for those of the Nodes that respond directly, but not through flannel.
    base::Status reaches_nodes(const boost::json::array& nodes) const;

  private:
    struct Sandbox {
        int namespace_fd = -1;
        std::string address;
    };

    explicit PodProbe(std::string cni) : cni_(std::move(cni)) {}
    base::Status attach(const HostFacts& host, std::size_t index);
    // Runs `work` on a thread in the first namespace.
    base::Status inside(const std::function<base::Status()>& work) const;
    // Those of the addresses (HOST:PORT) at which a pod gets no response, not even a refusal.
    base::Result<std::vector<std::string>> silent_of(const std::vector<std::string>& all) const;

    const std::string cni_;
    std::array<Sandbox, 2> sandboxes_;
};

}  // namespace tools
