#pragma once
// What the scheduler knows of a node and the pods on it. Pure; copies are what preemption tries
// things on.

#include <map>
#include <string>
#include <vector>

#include "api/proto/core_v1_node.pb.h"
#include "scheduler/pod_info.h"

namespace scheduler {

using NodePtr = api::Ptr<api::core::Node>;
// By their keys.
using NominatedPods = std::map<std::string, PodInfoPtr>;

// status.allocatable, or else status.capacity.
const Amounts& allocatable_of(const api::core::Node& node);

class NodeInfo {
  public:
    // `slot`: its place in tables by node; see Cluster. `name` outlives it and its copies.
    void identify(std::size_t slot, const std::string* name) {
        slot_ = slot;
        name_ = name;
    }
    // Null: it is gone, though pods may still stand on it.
    void set_node(NodePtr node);
    void set_nominated(const NominatedPods* pods) { nominated_ = pods; }
    void add(PodInfoPtr pod);
    // `pod` is the very object that was added.
    void remove(const PodInfo& pod);

    std::size_t slot() const { return slot_; }
    bool has_node() const { return node_ != nullptr; }
    // Has only what scheduler/trim.h lists.
    const api::core::Node& node() const { return *node_; }
    const NodePtr& shared_node() const { return node_; }
    const std::string& name() const { return *name_; }
    const api::Labels& labels() const { return node_->metadata().labels(); }
    bool is_unschedulable() const { return is_unschedulable_; }
    bool has_taints() const { return has_taints_; }
    const Resources& allocatable() const { return allocatable_; }
    const Resources& requested() const { return requested_; }
    const Resources& scored() const { return scored_; }
    std::int64_t max_pods() const { return max_pods_; }
    const std::vector<PodInfoPtr>& pods() const { return pods_; }
    // Null when there are none.
    const NominatedPods* nominated() const { return nominated_; }

    // Starts to load what every scheduling cycle reads into the CPU's cache.
    void prefetch() const {
        __builtin_prefetch(&slot_);
        __builtin_prefetch(&allocatable_);
        __builtin_prefetch(&allocatable_.ephemeral_storage);
        __builtin_prefetch(&requested_);
        __builtin_prefetch(&requested_.ephemeral_storage);
        __builtin_prefetch(&scored_.memory);
    }

  private:
    // A cycle visits hundreds of nodes, so the common checks must not have to read node_.
    std::size_t slot_ = 0;
    const NominatedPods* nominated_ = nullptr;
    std::vector<PodInfoPtr> pods_;
    std::int64_t max_pods_ = 0;
    bool is_unschedulable_ = false;
    bool has_taints_ = false;
    Resources allocatable_;
    Resources requested_;
    Resources scored_;
    const std::string* name_ = nullptr;
    NodePtr node_;
};

using Nodes = std::vector<const NodeInfo*>;

}  // namespace scheduler
