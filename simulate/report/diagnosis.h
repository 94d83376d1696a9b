#pragma once
// Diagnosis: why workloads go down, do not recover, or block a drain.

#include "simulate/report/assessment.h"
#include "simulate/world.h"

namespace simulate {

class Diagnosis {
  public:
    // Starts `health`. The references outlive it.
    Diagnosis(World& world, Health& health, PodGroups groups, const Scenario& setup,
              const Dump& dump);

    // Examines the pods that are waiting now.
    void look();
    // A drain has failed to evict it.
    void note_blocked(const Pod& pod, bool is_protected);
    // Doubts the workloads that have survived a drain only by its pace and order.
    void doubt_timing();
    // Doubts the quorums that several workloads are taken to form.
    void doubt_ensembles();
    // Whether a finding of that workload could affect the verdict.
    bool is_judged(const std::string& id);
    // Adds "causes" and "nodesNeeded" to the report of a run, after Health::report(). Returns the
    // findings, the most serious first.
    std::vector<Finding> report(json::object* run);

  private:
    // Whether a PDB keeps a drain from taking the workload below one pod, or a certain floor.
    bool is_protected_by_pdb(const Pod& pod) const;
    void on_down(const Health::Workload& workload, const Pod& last);
    // Notes the cause if one of its volumes attaches to no usable node.
    bool is_stranded(const Pod& pod);
    // The same if a pod of the workload waits for a volume that another node holds.
    bool lacks_volume(const std::string& id);
    void explain_waits(std::vector<PodPtr> pods);
    // The same if admission rejects its pods, or their eviction.
    bool is_rejected(const std::string& id);
    Incident incident_of(const std::string& id);
    std::set<Doubt> doubts_about(const Incident& incident);

    World& world_;
    const Health& health_;
    const Scenario& setup_;
    const Dump& dump_;
    PodGroups groups_;
    Floors floors_;
    std::set<std::string> waiting_at_start_;  // UIDs
    std::set<std::string> never_scheduled_;   // UIDs of other pods that were waiting then
    std::vector<PodPtr> waiting_;             // at the last look
    std::set<std::string> failed_nodes_;      // those that it has examined
    // By workload.
    std::map<std::string, std::set<Cause>> outage_causes_;
    std::map<std::string, std::set<Cause>> wait_causes_;
    std::map<std::string, PodPtr> last_pods_;
    std::set<std::string> blockers_;
    std::set<std::string> hit_by_failure_;
    std::map<std::pair<std::string, std::string>, std::size_t> nodes_needed_;  // by pool and zone
};

}  // namespace simulate
