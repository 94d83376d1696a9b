#pragma once
// HollowKubelets: what a kubelet answers, for hollow nodes: logs, commands and ports of their pods,
// health, and what the pods use. Each of the first thousand nodes has a server of its own; all
// others share the last one. Lives on the given loop.

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "api/object.h"
#include "api/proto/core_v1_node.pb.h"
#include "api/proto/core_v1_pod.pb.h"
#include "simulate/hollow/hollow_usage.h"
#include "net/server.h"

namespace tools {

struct HollowKubeletOptions {
    std::string address;  // to listen on; "": a loopback address for each node
    // Who signed the certificates of those who may look into pods. Empty: everybody may.
    net::PemSource authority;
    std::string logs_file;        // "": a line that says what the pod is
    std::string exec_file;        // likewise
    std::string port_forward_to;  // a port of this host, or a file; "": likewise
};

// The pods that hollow nodes have.
struct HollowPods {
    // By "namespace/name"; null when there is none.
    std::function<api::Ptr<api::core::Pod>(const std::string& key)> find;
    std::function<std::vector<api::Ptr<api::core::Pod>>(const std::string& node)> on_node;
};

class HollowKubelets {
  public:
    HollowKubelets(base::Loop& loop, HollowKubeletOptions options, HollowPods pods);

    // Unavailable when the address is not this host's.
    base::Status start(const std::vector<std::string>& nodes);
    base::Awaitable<void> stop();

    // Says in the node's status where its kubelet is, before its other addresses.
    void describe(int index, api::core::Node* node) const;

  private:
    struct Kubelet {
        std::string node;
        std::string address;
        std::uint16_t port = 0;
        std::unique_ptr<net::Server> server;
        UsageMeter meter;
    };
    base::Awaitable<void> serve(Kubelet* kubelet, std::shared_ptr<net::Exchange> exchange);
    base::Task<void> answer(Kubelet* kubelet, std::shared_ptr<net::Exchange> exchange);
    // Of a pod: "/containerLogs/NAMESPACE/POD/CONTAINER", …
    base::Task<void> answer_for_pod(std::shared_ptr<net::Exchange> exchange,
                                    std::vector<std::string> path);
    base::Task<void> send_logs(std::shared_ptr<net::Exchange> exchange,
                               api::Ptr<api::core::Pod> pod, std::string container);

    base::Loop& loop_;
    HollowKubeletOptions options_;
    HollowPods pods_;
    std::vector<std::unique_ptr<Kubelet>> kubelets_;
};

}  // namespace tools
