#pragma once
// PodProbe: sees the network as a pod does, from two network namespaces that the CNI plugin has set
// up. Only the first one sends packets. They end with this object or its process. Blocking; main
// thread.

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

    // Each error has its evidence and its cure.
    // Whether a new pod would get its network. It sets up one more sandbox, and removes it.
    base::Status makes_sandbox(const HostFacts& host) const;
    // Whether the host forwards packets from one pod to another.
    base::Status reaches_pod(const WorkerView& view) const;
    // Whether the Service kubernetes responds.
    base::Status reaches_service(const WorkerView& view) const;
    base::Status resolves_names(const WorkerView& view) const;
    // An error if the host reaches the first resolver in pod_resolv_conf(), and a pod does not.
    base::Status has_egress(const WorkerView& view) const;
    // An error for those of the Nodes that respond directly, but not through flannel, or not to
    // packets of a pod's full MTU. NotFound if this host lacks flannel's entries for one of them.
    base::Status reaches_nodes(const WorkerView& view, const boost::json::array& nodes) const;

  private:
    struct Sandbox {
        int namespace_fd = -1;
        std::string address;
    };

    explicit PodProbe(std::string cni) : cni_(std::move(cni)) {}
    // `index` tells the sandboxes apart. `verb` is ADD or DEL.
    base::Result<boost::json::value> call_plugin(const HostFacts& host, std::size_t index,
                                                 const Sandbox& sandbox, const char* verb) const;
    base::Status attach(const HostFacts& host, std::size_t index, Sandbox* sandbox) const;
    // Runs `work` on a thread in the first namespace.
    base::Status inside(const std::function<base::Status()>& work) const;
    // probe_ports() from there.
    base::Result<std::map<std::string, std::string>> states_of(
        const std::vector<std::string>& addresses, bool with_full_size = false) const;

    const std::string cni_;
    std::array<Sandbox, 2> sandboxes_;
};

}  // namespace tools
