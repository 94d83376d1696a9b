#pragma once
// Usage: how much of each node and zone the pods request, over time. Pure.

#include <map>
#include <string>
#include <vector>

#include "simulate/input/objects.h"
#include "simulate/model/metrics.h"

namespace simulate {

class Usage {
  public:
    static constexpr int kSamplesPerNodePoint = 4;

    // What a pod holds. Nothing, if `node` is empty.
    struct Share {
        std::string node;
        api::ResourceTotals requests;
        bool is_agent = false;
    };

    void set_node(const api::core::Node& node, bool exists);
    // `now` is in seconds, and never decreases.
    void replace(const Share& before, const Share& after, double now);
    // Adds a point to the timelines of the zones, and every fourth time to those of the nodes.
    void sample();
    // Adds "zones", "nodes" and their part of "timeline" and "summary".
    void report(double now, json::object* run) const;

  private:
    // Percentages by resource, with the two codes of usage.cc.
    using Timelines = std::map<std::string, std::vector<std::int16_t>>;
    struct NodeUsage {
        bool exists = false;
        bool ready = false;
        std::string zone;
        int workload_pods = 0;
        api::ResourceTotals allocatable;
        api::ResourceTotals requested;
        Timelines timelines;
    };

    std::map<std::string, NodeUsage> nodes_;
    std::map<std::string, Timelines> zones_;
    json::array ready_nodes_;
    json::array busy_nodes_;
    int busy_ = 0;
    double busy_seconds_ = 0;
    double counted_until_ = 0;
};

}  // namespace simulate
