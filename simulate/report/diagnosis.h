#pragma once
// Diagnosis: why workloads go down, do not recover, or block a drain.

#include "simulate/report/health.h"
#include "simulate/world.h"

namespace simulate {

// In the order of the report.
enum class Cause {
    kControlPlane,
    kLocalVolume,
    kZonalVolume,
    kVolumeInUse,
    kNoRoom,
    kPdbBlocks,
    kTerminating,
    kOneZone,
    kOneNode,
    kNoPdb,
    kOneReplica,
    kNoController,
    kUnschedulable,
    kConstraints,
    kPreempted,
    kNotCreated,
    kOther,
};
// By the "cause" of a row of the report. CHECKs that it is one.
Cause cause_named(std::string_view name);

class Diagnosis {
  public:
    // Starts `health`. Both outlive it.
    Diagnosis(World& world, Health& health);

    // Examines the pods that are waiting now.
    void look();
    // A drain has failed to evict it.
    void note_blocked(const Pod& pod);
    // Doubts the workloads that have survived a drain only by its pace and order.
    void doubt_timing();
    // Adds "causes" and "nodesNeeded" to the report of a run, after Health::report().
    void report(json::object* run);

  private:
    void on_down(const Health::Workload& workload, const Pod& last);
    // Notes the cause if one of its volumes attaches to no usable node.
    bool is_stranded(const Pod& pod);
    // The same if a pod of the workload waits for a volume that another node holds.
    bool lacks_volume(const std::string& id);
    void explain_waits(std::vector<PodPtr> pods);
    std::set<Cause> causes_of(const std::string& id, const Health::Workload& workload);

    World& world_;
    const Health& health_;
    std::set<std::string> waiting_at_start_;  // UIDs
    std::set<std::string> never_scheduled_;   // UIDs of other pods that were waiting then
    std::vector<PodPtr> waiting_;             // at the last look
    std::set<std::string> failed_nodes_;      // those that it has examined
    // By workload.
    std::map<std::string, std::set<Cause>> outage_causes_;
    std::map<std::string, std::set<Cause>> wait_causes_;
    std::set<std::string> blockers_;
    std::set<std::string> hit_by_failure_;
    std::map<std::pair<std::string, std::string>, std::size_t> nodes_needed_;  // by pool and zone
};

}  // namespace simulate
