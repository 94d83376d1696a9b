#pragma once
// Simulation: one cluster, from its warm-up to the report of one run. A thread has at most one.
// After the warm-up, the process may fork to run several scenarios from the same state.

#include "simulate/node_autoscaler.h"
#include "simulate/report/diagnosis.h"
#include "simulate/report/recorder.h"
#include "simulate/stand_ins.h"
#include "simulate/steps.h"

namespace simulate {

// Decodes and completes the input. InvalidArgument if the scenario would have no nodes.
base::Result<Dump> prepare_dump(Input input, const Scenario& scenario);

class Simulation {
  public:
    // Both outlive it. The steps, duration and expectations of `setup` are not used.
    Simulation(const Scenario& setup, const Dump& dump);
    ~Simulation();

    // Loads the cluster, and runs it until time zero. Errors name the file.
    base::Status warm_up();
    // Performs steps that are not counted, and waits until the cluster is steady again. A step that
    // fails is left out.
    base::Status change(const std::vector<Step>& steps);
    // Runs the steps of `scenario`, which outlives this, and returns an element of the JSON
    // report's "runs". The same input gives the same result. Call it once.
    base::Result<json::object> run(const Scenario& scenario, const Progress& progress);

    base::Result<PodGroups> pod_groups();
    const Mirror& mirror() { return world_.mirror(); }
    const Health& health() const { return health_; }
    Caveats& caveats() { return world_.caveats(); }

  private:
    // The pods that are about to start or stop.
    std::vector<PodPtr> changing_pods();
    bool is_steady();
    void note_drift();
    // Adds "leftOut" to the report of a run. Returns whether an assumption counts.
    bool report_caveats(const std::vector<Finding>& findings, json::object* run);

    const Scenario& setup_;
    const Dump& dump_;
    const base::VirtualTime::WallTime zero_;
    World world_;
    Recorder recorder_;
    Health health_;
    StandIns stand_ins_;
    Pools pools_;
    std::optional<NodeAutoscaler> autoscaler_;
    std::optional<Diagnosis> diagnosis_;
};

// Warms up and runs.
base::Result<json::object> run_scenario(const Scenario& scenario, const Dump& dump,
                                        const Progress& progress);

}  // namespace simulate
