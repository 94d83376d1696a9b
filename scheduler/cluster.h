#pragma once
// Cluster: the scheduler's view of nodes, of pods on them, also those that are assumed to be bound
// already, and of what else plugins read. What they ask often is kept in tables by the nodes'
// slots. Pure; one thread.

#include <boost/unordered/unordered_flat_map.hpp>
#include <limits>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/lru_cache.h"
#include "scheduler/devices/inventory.h"
#include "scheduler/images.h"
#include "scheduler/node_info.h"
#include "scheduler/objects.h"
#include "scheduler/pod_counts.h"

namespace scheduler {

// Which value of a label each node has, as a number: what topologies are made of.
struct Domains {
    std::vector<int> of;  // by slot; -1: it has no such label
    std::size_t count = 0;
    bool covers_all_nodes = true;

    int at(std::size_t slot) const { return slot < of.size() ? of[slot] : -1; }
};

// The results of one function of a node's name and labels, each computed when it is first needed.
class NodeMemo {
  public:
    template <class Compute>
    std::int64_t get(const NodeInfo& node, const Compute& compute) {
        if (node.slot() >= results_.size()) results_.resize(node.slot() + 1, kUnknown);
        auto& result = results_[node.slot()];
        if (result == kUnknown) result = compute(node.node());
        return result;
    }

  private:
    static constexpr std::int64_t kUnknown = std::numeric_limits<std::int64_t>::min();

    std::vector<std::int64_t> results_;  // by slot
};

class Cluster {
  public:
    Cluster() = default;
    // Its tables point into each other.
    Cluster(const Cluster&) = delete;
    Cluster& operator=(const Cluster&) = delete;

    // Without `images`, they are read from the node's status.
    void set_node(NodePtr node, NodeImages images = nullptr);
    void remove_node(const std::string& name);
    // Those that exist, one of each zone in turn. Valid until a node comes, goes or is labelled.
    const Nodes& nodes() const;
    const NodeInfo* node(const std::string& name) const;  // null when there is none
    // `slot` is in use by a node, or by pods whose node is gone.
    const NodeInfo& node_at(std::size_t slot) const { return *by_slot_[slot]; }

    // The pod as the server has it; without a node, or ended, it is taken out.
    void set_pod(const PodInfoPtr& pod);
    void remove_pod(const std::string& key);
    PodInfoPtr placed(const std::string& key) const;  // null when it has no node
    std::string node_of(const std::string& key) const;
    // As if it were bound already; set_pod() confirms it.
    void assume(const PodInfoPtr& pod, const std::string& node);
    void forget(const std::string& key);
    bool is_assumed(const std::string& key) const { return assumed_.contains(key); }

    // Pods for whose sake others were preempted, and where: the room is theirs. "" takes it back.
    void nominate(const PodInfoPtr& pod, const std::string& node);
    std::string nominated(const std::string& key) const;
    // Null when there are none.
    const NominatedPods* nominated_to(const std::string& node) const;
    bool has_nominations() const { return !nominations_.empty(); }

    // Pods whose deletion is under way for the sake of others, though nothing shows it yet.
    void set_preempted(const PodInfo& pod, bool preempted);
    bool is_preempted(const PodInfo& pod) const { return preempted_.contains(pod.key); }
    // Whether preempted pods of a lower priority are still on the node that it is nominated to.
    bool awaits_victims(const PodInfo& pod) const;

    // Everything that is neither a node nor a pod. What is older than what is there changes
    // nothing: the scheduler's own writes come here before the watch tells of them.
    void set_object(const api::ObjectPtr& object);
    void remove_object(const api::Message& object);
    const Objects& objects() const { return objects_; }
    Inventory& devices() { return devices_; }
    const Inventory& devices() const { return devices_; }
    const api::Labels& namespace_labels(const std::string& name) const;
    // The names of the node's VolumeAttachments.
    const std::set<std::string>& attachments_of(const std::string& node) const;

    // These stay as they are until something changes.
    std::shared_ptr<const Domains> domains(const std::string& label) const;
    std::shared_ptr<const CountBySlot> count(const PodQuery& query) const;
    const PodTerms& terms() const { return terms_; }
    const ImageIndex& images() const { return images_; }
    // `id` names the function. Use the memo only until a node comes, goes or is labelled.
    std::shared_ptr<NodeMemo> memo(const std::string& id) const;

  private:
    struct Placed {
        NodeInfo* node = nullptr;
        PodInfoPtr pod;
    };
    NodeInfo& info(const std::string& name);
    void drop_if_unused(const NodeInfo& node);
    void place(const PodInfoPtr& pod, const std::string& node);
    void count_pod(const PodInfo& pod, const NodeInfo& node, int sign);
    void link_nominated(const std::string& node);
    void forget_layout();
    void note_attachment(const api::Message& object, bool is_there);

    std::map<std::string, NodeInfo> nodes_;
    std::vector<std::size_t> free_slots_;
    Nodes by_slot_;  // null: the slot is free
    // Each key is a view of its entry's PodInfo::key.
    boost::unordered_flat_map<std::string_view, Placed, std::hash<std::string_view>> pods_;
    std::set<std::string> assumed_;
    std::set<std::string> preempted_;
    std::map<std::string, std::string> nominations_;  // pod's key to node
    std::map<std::string, NominatedPods> nominated_to_;
    Objects objects_;
    Inventory devices_;
    std::map<std::string, std::set<std::string>> attachments_;  // by node
    PodTerms terms_;
    ImageIndex images_;
    mutable Nodes in_order_;  // empty: to be made
    mutable base::LruCache<std::shared_ptr<const Domains>> domains_{8 << 20};
    mutable base::LruCache<std::shared_ptr<NodeMemo>> memos_{16 << 20};
    mutable PodCounts counts_;
};

}  // namespace scheduler
