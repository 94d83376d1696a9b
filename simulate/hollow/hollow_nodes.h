#pragma once
// HollowNodes: simulated nodes. They register, renew their leases, bring the pods that are bound to
// them to Running by changes of state, and let go of pods that are deleted. One watch and one timer
// serve all of them. Lives on the given loop; the client belongs to the same loop.

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "api/client/client.h"
#include "simulate/hollow/hollow_kubelet.h"

namespace tools {

// While an adopted Node has this annotation with the value "true", its kubelet does nothing.
inline constexpr const char* kNodeFailed = "hollow/failed";

struct PodBehavior {
    // After kLater, the behavior is requested again every few seconds.
    enum class Start { kReady, kUnready, kLater, kNever };
    Start start = Start::kReady;
    base::Millis start_delay{0};
    base::Millis max_grace{0};
};

struct HollowNodesOptions {
    int count = 1;
    std::string prefix = "hollow-node-";
    // More nodes, which have their own names, labels, taints and capacity.
    std::vector<api::ObjectPtr> shapes;
    // From binding to Running.
    base::Millis start_delay{100};
    base::Millis lease_period{10 * 1000};
    // A deleted pod goes after its grace period or this, whichever is less.
    base::Millis max_grace{1000};
    // If set, it replaces start_delay and max_grace.
    std::function<PodBehavior(const api::core::Pod&)> behavior_of;
    // Other pods whose restartPolicy is not Always keep running, unless an annotation ends them.
    bool only_jobs_end = true;
    // Writes under way at one time, at most: one a node, as kubelets have.
    int workers = 256;
    HollowKubeletOptions kubelets;
    // What somebody else makes of them (stages/player.h).
    bool leave_pods = false;
    bool leave_status = false;  // of the nodes
    // A label selector. If set, no nodes are registered: the existing Nodes that match are played,
    // with their own capacity and without a kubelet API.
    std::optional<std::string> adopt;
    // Called when a node is adopted or recovers. May be empty.
    std::function<void(const std::string& node)> on_node_up;
    // Leases are not renewed (api/standing_lease.h). Only in virtual time.
    bool standing_leases = false;
};

// The Nodes of a JSON array; none if `file` is "". Errors name it. Blocking.
base::Result<std::vector<api::ObjectPtr>> read_nodes_file(const std::string& file);

class HollowNodes {
  public:
    // On the loop, or before the loop runs; so is start().
    HollowNodes(base::Loop& loop, std::shared_ptr<api::Client> client, HollowNodesOptions options);
    ~HollowNodes();

    // Unavailable when their kubelets cannot listen.
    base::Status start();
    // Nodes stay registered. Await it before destruction.
    base::Awaitable<void> stop();
    // Nodes that are registered.
    int registered() const;
    // The number of a node; nullopt if it is not one of these, or has failed.
    std::optional<int> number_of(const std::string& node) const;

  private:
    struct Impl;
    std::unique_ptr<Impl> impl_;
};

}  // namespace tools
