#pragma once
// A scenario file: the cluster, and what happens to it when. docs/simulate.md has the format.

#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "simulate/input.h"
#include "simulate/metrics.h"
#include "simulate/trace.h"

namespace simulate {

// The objects that a step acts on. They are looked up when it begins.
struct Target {
    std::string kind = "Node";
    std::string namespace_name;
    std::string name;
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
    base::Millis timeout{0};  // for each node; 0: none
    std::string then;         // "keep", "uncordon" or "delete"
};
struct NodePool {
    std::string origin;
    std::string name;
    std::size_t count = 0;
    std::optional<Target> like;
    std::vector<std::string> zones;
    json::object labels;
    json::object capacity;
    json::value taints;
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
    std::variant<ApplyAction, PatchAction, DeleteAction, DrainAction, NodePool, TraceAction> action;
};

struct Scenario {
    std::string name;
    std::int64_t seed = 1;
    std::optional<std::chrono::system_clock::time_point> start;
    base::Millis duration{0};
    base::Millis warm_up = std::chrono::minutes(5);
    base::Millis pod_start_time{2000};
    base::Millis pod_stop_time{1000};
    // Paths.
    std::vector<std::string> cluster;
    std::vector<std::string> stages;
    std::string scheduler_config;

    std::vector<NodePool> nodes;
    std::vector<Step> steps;
    std::vector<Expectation> expectations;
};

// Also reads the files of its steps. Errors name the file and the line. Blocking.
base::Result<Scenario> read_scenario(const std::string& file);

}  // namespace simulate
