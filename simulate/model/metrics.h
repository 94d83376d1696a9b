#pragma once
// The figures that summarize a run, and expectations about them. Pure.

#include <boost/json/value.hpp>
#include <chrono>
#include <cmath>
#include <string>
#include <string_view>

#include "base/result.h"

namespace simulate {

namespace json = boost::json;

struct Metric {
    enum Better { kLess = -1, kNeither = 0, kMore = 1 };

    const char* name;  // in the report's summary, and in expectations
    const char* title;
    Better better = kLess;
    const char* subject = nullptr;    // an expectation fails if the run has none of this
    const char* zero_name = nullptr;  // of the expectation that it is 0
};
inline constexpr Metric kMetrics[] = {
    {"downWorkloads", "Workloads that went down", Metric::kLess, "running workload", "no-outage"},
    {"maxDownSeconds", "Longest downtime", Metric::kLess, "running workload"},
    {"affectedWorkloads", "Workloads with a finding", Metric::kLess, "running workload",
     "workloads-survive"},
    {"controlPlaneDownSeconds", "Control plane downtime", Metric::kLess, nullptr,
     "control-plane-available"},
    {"servingPodsAtStart", "Replicas serving at the start", Metric::kNeither},
    {"fewestServingPods", "Fewest replicas serving", Metric::kMore},
    {"readyPods", "Pods ready at the end", Metric::kMore},
    {"runningPods", "Pods running at the end", Metric::kMore},
    {"pendingPods", "Pods pending at the end", Metric::kLess, "Pod", "no-pending-pods"},
    {"missingPods", "Pods not replaced by the end", Metric::kLess, "Pod", "no-missing-pods"},
    {"peakPendingPods", "Most pods waiting or starting", Metric::kLess, "Pod"},
    {"startedPods", "Pods started", Metric::kNeither},
    {"evictedPods", "Pods evicted", Metric::kLess, "Pod"},
    {"preemptedPods", "Pods preempted", Metric::kLess, "Pod"},
    {"lostPods", "Pods lost with a deleted node", Metric::kLess, "Pod"},
    {"waitedPods", "Pods that waited for a node", Metric::kLess, "Pod"},
    {"meanWaitSeconds", "Mean wait for a node", Metric::kLess, "Pod"},
    {"maxWaitSeconds", "Longest wait for a node", Metric::kLess, "Pod"},
    {"completedJobs", "Jobs completed", Metric::kMore, "Job"},
    {"failedJobs", "Jobs failed", Metric::kLess, "Job"},
    {"unavailableDeployments", "Deployments ever unavailable", Metric::kLess, "Deployment",
     "deployments-available"},
    {"unavailableStatefulSets", "StatefulSets ever unavailable", Metric::kLess, "StatefulSet"},
    {"violatedPDBs", "PDBs ever below their minimum", Metric::kLess, "PDB with pods", "pdbs-hold"},
    {"readyNodes", "Nodes ready at the end", Metric::kNeither},
    {"busyNodeHours", "Node-hours in use"},
    {"cost", "Cost of the pools", Metric::kLess, "pool with a price"},
    {"unfinishedRollouts", "Rollouts that did not finish", Metric::kLess, "Pod", "rollouts-finish"},
    {"unfinishedSteps", "Steps that did not finish", Metric::kLess, nullptr, "steps-finish"},
};

struct Expectation {
    // "evictedPods<=10", or a name such as "deployments-available". InvalidArgument lists the
    // choices.
    static base::Result<Expectation> parse(const std::string& text);
    bool holds_for(double value) const;

    std::string text;
    std::string metric;
    std::string comparison;
    double bound = 0;
};

// Times in a report are seconds, rounded to milliseconds.
inline double to_seconds(std::chrono::nanoseconds time) {
    return static_cast<double>(std::chrono::round<std::chrono::milliseconds>(time).count()) / 1000;
}

inline double rounded(double value) {
    return std::round(value * 1000) / 1000;
}

}  // namespace simulate
