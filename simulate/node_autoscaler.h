#pragma once
// NodeAutoscaler: resizes the pools that have a maximum, by the rules and defaults that Cluster
// Autoscaler's FAQ gives. Each zone of a pool is a node group, and they are kept balanced.

#include <list>

#include "simulate/pools.h"

namespace simulate {

class NodeAutoscaler {
  public:
    // It runs until `world` stops, which happens before this is destroyed.
    NodeAutoscaler(World& world, const Pools& pools);

  private:
    using Pool = Pools::Pool;
    struct Order {
        const Pool* pool = nullptr;
        const Node* model = nullptr;
    };
    struct Expansion {
        std::vector<Order> nodes;
        double waste = 0;
    };

    base::Awaitable<void> run();
    bool is_cluster_healthy() const;
    // Starts a plan with the nodes that are booting. Returns the pods that fit none of them.
    std::vector<PodPtr> start_plan();
    Expansion plan_expansion(const Pool& pool);
    bool scale_up();
    base::Awaitable<void> boot(std::list<Order>::iterator order);
    bool is_unneeded(const Node& node, std::map<std::string, int>* budgets);
    void find_unneeded();
    // So that evicted pods avoid the nodes that go next.
    base::Awaitable<void> taint_unneeded();
    void scale_down();
    base::Awaitable<void> remove(std::string node);

    World& world_;
    const Pools& pools_;
    std::list<Order> booting_;
    std::map<std::string, base::SteadyTime> unneeded_since_;  // by node
    std::map<std::string, bool> removing_;                    // by node: whether it had pods
    base::SteadyTime no_removal_before_;
};

}  // namespace simulate
