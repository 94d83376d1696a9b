#pragma once
// FairQueue: decides whose work runs next, by hierarchical start-time fair queuing (Goyal, Vin and
// Cheng, 1996). Work waits in the leaves of a tree. Among siblings that have work, the one that has
// used the least time for its weight goes first. Time is charged after the work has run, so no cost
// needs to be estimated. Pure.

#include <boost/intrusive/set.hpp>
#include <boost/unordered/unordered_flat_map.hpp>
#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "base/function.h"

namespace apiserver::flow {

class FairQueue {
  public:
    using Work = base::UniqueFunction<void()>;
    class Node;
    // Keeps a node and its ancestors from being pruned. The queue must outlive its use.
    using NodePtr = std::shared_ptr<Node>;

    class Node : public boost::intrusive::set_base_hook<> {
      public:
        // Creates it at the first call, with weight 1. A node has either children or work.
        NodePtr child(std::string name);
        void set_weight(double weight);
        // For work whose owners are unknown: every other turn goes to the newest. In a long queue,
        // most newcomers are then served promptly, and nobody waits more than twice as long.
        void alternate_ends() { alternates_ = true; }

        // Lower `order` runs first, and equal ones in the order of the calls.
        void push(std::uint64_t order, Work work);
        void charge(std::chrono::nanoseconds used);

      private:
        friend class FairQueue;
        bool has_work() const { return !work_.empty() || !ready_.empty(); }
        // Returns the number of descendants that remain.
        std::size_t prune();
        friend bool operator<(const Node& a, const Node& b) {
            return a.virtual_time_ < b.virtual_time_;
        }

        Node* parent_ = nullptr;
        double weight_ = 1;
        // Time used, divided by the weight. Comparable with the parent's clock_.
        double virtual_time_ = 0;
        // The virtual time of the child that ran last. An idle child saves up no credit beyond it.
        double clock_ = 0;
        boost::unordered_flat_map<std::string, NodePtr> children_;
        // The children that have work, by virtual time.
        boost::intrusive::multiset<Node> ready_;
        std::size_t descendants_ = 0;
        std::multimap<std::uint64_t, Work> work_;
        bool alternates_ = false;
        bool newest_is_next_ = false;
    };

    Node& root() { return root_; }
    bool empty() const { return !root_.has_work(); }
    // CHECKs that there is work.
    Work pop();
    // Forgets the nodes that have no work and that nobody holds, if the tree has doubled since it
    // last did, or after about 20 calls. So the flows of a steady cluster keep their nodes between
    // heartbeats.
    void prune() { kept_ = root_.descendants_ > 2 * kept_ ? root_.prune() : kept_ * 31 / 32; }

  private:
    Node root_;
    std::size_t kept_ = 0;
};

}  // namespace apiserver::flow
