#pragma once
// The figures that summarize a run, and expectations about them. Pure.

#include <boost/json/value.hpp>
#include <chrono>
#include <string>
#include <string_view>

#include "base/result.h"

namespace simulate {

namespace json = boost::json;

struct Metric {
    const char* name;  // in the report's summary, and in expectations
    const char* title;
};
inline constexpr Metric kMetrics[] = {
    {"readyPods", "Pods ready at the end"},
    {"runningPods", "Pods running at the end"},
    {"pendingPods", "Pods pending at the end"},
    {"peakPendingPods", "Most pods pending"},
    {"startedPods", "Pods started"},
    {"evictedPods", "Pods evicted"},
    {"preemptedPods", "Pods preempted"},
    {"lostPods", "Pods lost with a deleted node"},
    {"waitedPods", "Pods that waited for a node"},
    {"meanWaitSeconds", "Mean wait for a node"},
    {"maxWaitSeconds", "Longest wait for a node"},
    {"completedJobs", "Jobs completed"},
    {"failedJobs", "Jobs failed"},
    {"unavailableDeployments", "Deployments ever unavailable"},
    {"unavailableStatefulSets", "StatefulSets ever unavailable"},
    {"violatedPDBs", "PDBs ever below their minimum"},
    {"readyNodes", "Nodes ready at the end"},
    {"busyNodeHours", "Node-hours in use"},
    {"unfinishedSteps", "Steps that did not finish"},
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

}  // namespace simulate
