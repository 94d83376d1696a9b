#pragma once
// Planner: tries pods on nodes, real or imagined, with the default scheduler's filters. It changes
// nothing in the cluster. Between plans it only notes which objects have changed.

#include <set>

#include "scheduler/configuration.h"
#include "simulate/model/mirror.h"

namespace simulate {

// Equal nodes, of which a plan may add more.
struct NodeGroup {
    const Node* model = nullptr;
    std::ptrdiff_t size = 0;  // including `added`
    std::vector<std::string> added;
};

// The order in which pods pack best.
void sort_largest_first(std::vector<PodPtr>* pods);

class Planner {
  public:
    // `mirror` has no nodes or pods yet, and outlives it.
    explicit Planner(Mirror& mirror);

    // Discards the plan, and starts the next from the cluster as it is now.
    void reset();
    // Adds a node like `model` with the pods of its DaemonSets. Returns its name.
    std::string add_node(const Node& model);
    // These return false if the pod does not fit.
    bool place(const Pod& pod) { return place_among(pod, cluster_.nodes()); }
    // On a node that has been added to a group, or else on a new one in the smallest group that
    // suits it. At most `limit` are added in all.
    bool place_on_new(const Pod& pod, std::size_t limit, std::vector<NodeGroup>* groups);
    // Removes a node if all its pods that `must_move` fit elsewhere. Otherwise changes nothing.
    bool evacuate(const std::string& node, bool (*must_move)(const Pod&));

  private:
    bool place_among(const Pod& pod, const scheduler::Nodes& nodes);
    void remove_node(const std::string& name);

    const Mirror& mirror_;
    const scheduler::Profile profile_ = scheduler::default_configuration().profiles.front();
    scheduler::Cluster cluster_;
    // Where `cluster_` differs from the mirror.
    std::set<std::string> stale_pods_;
    std::set<std::string> stale_nodes_;
    std::size_t imagined_ = 0;
};

}  // namespace simulate
