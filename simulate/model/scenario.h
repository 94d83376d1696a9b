#pragma once
// A scenario file: the cluster, and what happens to it when. docs/simulate.md has the format.

#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "simulate/input/field.h"
#include "simulate/input/input.h"
#include "simulate/input/objectives.h"
#include "simulate/input/trace.h"
#include "simulate/model/finding.h"
#include "simulate/model/load.h"
#include "simulate/model/metrics.h"
#include "simulate/model/pod_model.h"

namespace simulate {

// The objects that a step acts on. They are looked up when it begins.
struct Target {
    std::string kind = "Node";
    std::string namespace_name;
    std::vector<std::string> names;
    std::string selector;
    std::optional<std::size_t> count;  // the first ones by name
};

struct ApplyAction {
    Input input;
};
// Also scales, cordons, and makes nodes fail.
struct PatchAction {
    Target target;
    std::string body;
};
struct DeleteAction {
    Target target;
};
struct DrainAction {
    Target target;
    std::size_t parallel = 1;
    // For each node; 0: none.
    base::Millis timeout{0};
    base::Millis skip_after{0};
    base::Millis downtime{0};
    std::string then;     // "keep", "uncordon", "restore", "delete" or "replace"
    std::string protect;  // an annotation: replicas that have it as "true" are not evicted
};
struct LoadAction {
    Target target;
    WorkloadLoad load;
};
struct NodePool {
    std::string origin;
    std::string name;
    std::optional<std::size_t> count;  // always set in a step
    std::optional<std::string> like;   // a label selector
    bool adopts = false;               // the nodes that `like` matches are its members
    std::size_t min = 0;
    std::optional<std::size_t> max;  // if set, it is autoscaled
    base::Millis boot_time = std::chrono::minutes(2);
    std::optional<double> price;  // of a node for an hour
    std::vector<std::string> zones;
    json::object labels;
    json::object capacity;
    json::value taints;
    bool needs_healthy_cluster = true;  // to grow; Karpenter does not
};
struct TraceAction {
    std::string file;
    std::string namespace_name;
    std::vector<Arrival> arrivals;
    json::object job_patch;
};

struct Step {
    std::string origin;  // file and line
    std::string title;
    // It begins `delay` after time zero or, if it follows, after the step before it has finished.
    bool follows = false;
    base::Millis delay{0};
    std::variant<ApplyAction, PatchAction, DeleteAction, DrainAction, NodePool, TraceAction,
                 LoadAction>
        action;
    bool is_physical = false;  // it needs no control plane
};

struct Scenario {
    std::string name;
    std::int64_t seed = 1;
    std::optional<std::chrono::system_clock::time_point> start;
    base::Millis duration{0};
    base::Millis warm_up = std::chrono::minutes(5);
    // Of a check. It runs beyond `duration`, until its steps have finished and it is steady.
    bool is_trial = false;
    PodSettings pods;
    // "worst" or "scheduler", for the pods of manifests. "": the former only in a check.
    std::string placement;
    // Paths.
    std::vector<std::string> cluster;
    std::vector<std::string> stages;
    std::string scheduler_config;

    std::vector<NodePool> nodes;
    std::vector<Step> steps;
    std::vector<Expectation> expectations;
    std::set<Doubt> assumed;
    Objectives objectives;
    Baseline baseline;
    std::set<std::string>
        pools_of_unknown_size;  // an autoscaler that is not simulated may grow them
};

// A check and a local cluster use only its settings, so they need no duration.
enum class ScenarioUse { kRun, kSettings };

// Also reads the files of its steps. Errors name the file and the line. Blocking.
base::Result<Scenario> read_scenario(const std::string& file, ScenarioUse use);
base::Result<Scenario> read_scenario(const Field& root, ScenarioUse use = ScenarioUse::kRun);

}  // namespace simulate
