#pragma once
// Assessment: the rules that decide whether what happened to a workload fails a run, is
// inconclusive, or is only a note. docs/simulate.md lists them. Pure.

#include "simulate/model/scenario.h"
#include "simulate/report/floors.h"

namespace simulate {

// What a run has done to one workload.
struct Incident {
    std::string workload;
    std::string trial;  // as for Baseline::has()
    PodPtr pod;         // one of them; may be null
    Floors::Records groups;
    std::set<Cause> losses;  // why it lost its last pod
    std::set<Cause> waits;   // why pods were not replaced, or not evicted
    Objective objective;
    std::string rejection;  // the error of a request that admission still rejects
    double down_seconds = 0;
    bool went_down = false;
    bool is_down = false;    // at the end
    bool is_short = false;   // at the end, for another reason than waiting for failed nodes
    bool has_served = true;  // at time zero
    bool is_singleton = false;
    bool is_of_platform = false;
    bool blocks_drain = false;
    bool lacks_control_plane = false;
    std::set<Doubt> doubts;  // that the input leaves about it
};

// One finding for each cause; none if nothing has happened to it.
std::vector<Finding> assess(const Incident& incident, const Scenario& setup);

}  // namespace simulate
