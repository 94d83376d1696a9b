#pragma once
// Pools: the node pools of a scenario, with their members and what they cost.

#include <set>

#include "simulate/model/scenario.h"
#include "simulate/world.h"

namespace simulate {

// By a label selector. NotFound if there are none.
base::Result<std::vector<NodePtr>> nodes_matching(const std::string& text, const Objects& objects);
// What the pool's new nodes look like: one for each of its zones, or just one.
base::Result<std::vector<Node>> pool_templates(const NodePool& pool, const Objects& objects);
// Creates `count` nodes in a pool, from each template in turn.
base::Task<void> create_nodes(World* world, std::string pool, std::vector<Node> templates,
                              std::size_t count);

class Pools {
  public:
    struct Pool {
        const NodePool* spec = nullptr;
        std::vector<Node> templates;
        std::set<std::string> nodes;
        std::size_t peak = 0;
        double node_hours = 0;
    };

    // `world` has no nodes yet. Both outlive it.
    Pools(World& world, const std::vector<NodePool>& specs);

    // Adopts and creates their first nodes. Errors name the pool's file and line.
    base::Status create();
    const std::vector<Pool>& all() const { return pools_; }
    // Time zero is now.
    void start_counting();
    // Adds "pools" to the report of a run, and their cost to its summary.
    void report(json::object* run);

  private:
    base::Task<void> create(Pool* pool);
    base::Task<void> remove_emptiest(const Pool* pool);
    void advance();

    World& world_;
    std::vector<Pool> pools_;
    std::optional<base::SteadyTime> counted_until_;
};

}  // namespace simulate
