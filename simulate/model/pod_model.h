#pragma once
// PodModel: what a dump's pods show about the pods that will replace them: what admission adds to
// their templates, how long they take to start and stop, and whether they fail. Pure.

#include <optional>

#include "api/selector.h"
#include "simulate/hollow/hollow_nodes.h"
#include "simulate/model/dump.h"

namespace simulate {

struct PodSettings {
    // If set, it replaces the times in the dump. Declared delays are added to both.
    std::optional<base::Millis> start_time;
    base::Millis stop_time{1000};
    bool heal = false;
};

class PodModel {
  public:
    // `dump` outlives it.
    PodModel(const Dump& dump, PodSettings settings, Caveats* caveats);

    // Changes a controller's new pod as the real cluster's admission did, except in the fields
    // that the template has changed since.
    void admit(Pod* pod) const;
    tools::PodBehavior behavior_of(const Pod& pod) const;
    // Whether the scenario or its own pods show how long it takes to start.
    bool knows_start(const std::string& workload) const {
        return settings_.start_time || start_times_.contains(workload);
    }

  private:
    using Start = tools::PodBehavior::Start;
    struct Example {
        const api::core::PodTemplateSpec* source = nullptr;
        PodPtr pod;
        api::Labels labels;  // that all pods have, but not the template
    };

    void learn_admission(const std::string& workload, const std::vector<PodPtr>& pods,
                         const Dump& dump);
    void learn_failures(const std::vector<PodPtr>& pods, const Dump& dump, Caveats* caveats);

    const PodSettings settings_;
    std::map<std::string, Example> examples_;          // by workload
    std::map<std::string, base::Millis> start_times_;  // by workload
    base::Millis usual_start_{2000};                   // beyond the declared delays
    std::map<std::string, Start> failing_;  // by revision, or by revision and the pod's name
};

}  // namespace simulate
