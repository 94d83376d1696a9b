#pragma once
// Filtering: all filters of one pod in one cycle, over nodes as they are, or as they might be.
// Pure.

#include <string>
#include <utility>
#include <vector>

#include "scheduler/devices/pod_claims.h"
#include "scheduler/plugin.h"
#include "scheduler/volume_plan.h"

namespace scheduler {

struct Refusal {
    const Plugin* plugin = nullptr;  // null: it is none
    Verdict verdict;
    explicit operator bool() const { return plugin != nullptr; }
};

class Filtering {
  public:
    Filtering(const std::vector<std::shared_ptr<const FilterPlugin>>& plugins, const PodInfo& pod,
              const Cluster& cluster);

    const PodInfo& pod() const { return pod_; }
    const Cluster& cluster() const { return cluster_; }

    // Of all nodes at once.
    const Refusal& refusal() const { return refusal_; }
    // Those that plugins did not rule out by name, and who ruled out the others.
    const Nodes& nodes() const { return only_ ? some_ : cluster_.nodes(); }
    const std::vector<const Plugin*>& choosers() const { return choosers_; }

    // The first plugin's that minds. The node must do with the pods that are nominated to it, and
    // are at least as important, as well as without them.
    Refusal check(const NodeInfo& node);
    // Of a node that will do.
    std::vector<DeviceGrant> grants(const NodeInfo& node) const;
    VolumePlan plan_volumes(const NodeInfo& node) const;
    // What if: the pod comes to the node (1) or leaves it (-1). Take all of it back in the end.
    void change(const PodInfoPtr& pod, NodeInfo* node, int sign);

  private:
    void choose(const std::set<std::string>& names);
    Refusal run(const NodeInfo& node) const;

    const PodInfo& pod_;
    const Cluster& cluster_;
    std::vector<std::pair<const Plugin*, std::unique_ptr<NodeFilter>>> filters_;
    std::vector<const Plugin*> choosers_;
    Refusal refusal_;
    bool only_ = false;
    Nodes some_;
    NodeInfo with_nominated_;  // a member, so that check() reuses its memory
};

// Whether `pod` must leave room for a pod that is nominated to a node.
bool yields_to(const PodInfo& pod, const PodInfo& nominated);

// A node that will not do, and who says so.
struct RefusedNode {
    const NodeInfo* node = nullptr;
    Refusal refusal;
};

// `0/3 nodes are available: 1 Insufficient cpu, 2 node(s) were unschedulable.`
std::string refusals_text(std::size_t nodes, const std::vector<RefusedNode>& refused);

}  // namespace scheduler
