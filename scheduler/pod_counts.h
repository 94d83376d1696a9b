#pragma once
// How many pods on each node match a query, kept up to date as pods come and go. A new query costs
// one match for each pod shape in its namespace, and a known one costs nothing. Pure.

#include <boost/container/flat_map.hpp>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <unordered_map>
#include <vector>

#include "scheduler/node_info.h"

namespace scheduler {

struct PodQuery {
    std::string id;              // equal for queries that match the same pods
    std::string namespace_name;  // "": pods of all
    std::function<bool(const PodShape&)> matches;
};

// Pods by NodeInfo::slot(). No entry is 0.
using SparseCounts = boost::container::flat_map<std::uint32_t, int>;

// The same, with lookups in constant time.
class CountBySlot {
  public:
    void add(std::size_t slot, int pods);
    int at(std::size_t slot) const { return slot < pods_.size() ? pods_[slot] : 0; }
    // The slots whose count is not 0, in no particular order.
    const std::vector<std::uint32_t>& occupied() const { return occupied_; }

  private:
    std::vector<int> pods_;
    std::vector<std::uint32_t> occupied_;
};

// Answers to the queries that were asked last.
class PodCounts {
  public:
    // The shape must stay alive for as long as a pod is counted with it.
    void change(const PodShape& pod, std::size_t slot, int sign);
    // What is answered stays as it is until a pod comes or goes.
    std::shared_ptr<const CountBySlot> of(const PodQuery& query);
    // Forgets the answers. Call it when a query may match other pods than before.
    void clear();

  private:
    struct Answer {
        PodQuery query;
        std::shared_ptr<CountBySlot> counts;
        std::uint64_t asked = 0;  // the greater, the later
    };
    using Answers = std::map<std::string, Answer>;
    using ByShape = std::unordered_map<const PodShape*, SparseCounts>;

    CountBySlot count(const PodQuery& query) const;
    void forget_oldest();

    std::unordered_map<std::string, ByShape> pods_;  // by namespace; no entry is empty
    std::map<std::string, Answers> by_namespace_;
    std::size_t bytes_ = 0;  // of the answers
    std::uint64_t asked_ = 0;
};

// Terms of pod affinity that pods on nodes have: equal ones are one, however many pods have it.
class TermGroups {
  public:
    struct Group {
        AffinityTerm term;
        SparseCounts pods;
    };

    void change(const std::vector<AffinityTerm>& terms, std::size_t slot, int sign);
    // The groups whose term matches the pod. Valid until the next change().
    std::vector<const Group*> matching(const PodShape& pod,
                                       const api::Labels& namespace_labels) const;

  private:
    // By AffinityTerm::only_namespace(), then by what makes terms equal. No entry is empty.
    std::map<std::string, std::map<std::string, Group>> groups_;
};

struct PodTerms {
    void change(const PodShape& pod, std::size_t slot, int sign);

    TermGroups affinity;       // required
    TermGroups anti_affinity;  // required
    TermGroups preferred;
};

}  // namespace scheduler
