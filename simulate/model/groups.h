#pragma once
// The sets of pods that clients see as one, and how many pods each needs. Pure.

#include "api/selector.h"
#include "simulate/input/objectives.h"
#include "simulate/model/dump.h"
#include "simulate/model/finding.h"
#include "simulate/model/mirror.h"

namespace simulate {

class Webhooks;

// The pods behind a Service or a PDB, or those of a workload that has a floor of its own.
struct PodGroup {
    enum class Basis {
        kOnePod,
        kPdb,
        kDrainPace,  // a PDB whose minimum rises with the replicas, so that more do not help
        kQuorum,
        kObjective,
    };

    std::string name;
    std::set<std::string> workloads;
    api::LabelSelector selector;  // among the pods of those
    std::vector<PodPtr> pods;     // active ones; empty only in PodGroups::services
    Effect effect = Effect::kOther;
    Basis basis = Basis::kOnePod;
    int floor = 1;
    int domains = 1;  // the zones, or else the nodes, that it could spread over
    std::optional<base::Millis> max_downtime;
    std::optional<Doubt> doubt;  // that its floor or its members rest on
    bool is_partial = false;     // it has only some pods of a workload
    bool is_shared = false;      // several workloads stand in for each other
    bool lacks_port = false;     // a Service whose selector matches pods, but not its targetPort
};

struct PodGroups {
    // Of the cluster as it is now. InvalidArgument for a wrong objective.
    static base::Result<PodGroups> find(const Mirror& mirror, const Dump& dump,
                                        const Webhooks& webhooks, const Objectives& objectives);

    std::vector<PodGroup> all;
    // Each Service that has a selector and is for clients, even if it has no floor or no pods.
    std::vector<PodGroup> services;
    std::map<std::string, Objective> objectives;  // by workload, Service or custom workload
};

}  // namespace simulate
