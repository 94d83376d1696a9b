#pragma once
// How many pods an autoscaler's metric asks for, by what was measured. Amounts are in thousandths.
// Pure.

#include <map>
#include <string>

#include "base/result.h"
#include "controllers/pod_util.h"

namespace controllers {

struct Sample {
    std::int64_t value = 0;
    WallTime at{};
    std::chrono::seconds window{30};  // that it is an average of
};
// By the pod's name.
using Samples = std::map<std::string, Sample>;

// How far what is measured may be from the target, as a share of that, before it counts.
struct Tolerance {
    double down = 0.1;
    double up = 0.1;
    bool holds(double ratio) const { return 1 - down <= ratio && ratio <= 1 + up; }
};

// The pods that are scaled, and how their samples are taken.
struct ScaledPods {
    Pods pods;
    std::int32_t wanted = 0;    // the scale's spec.replicas
    std::int32_t observed = 0;  // its status.replicas
    Tolerance tolerance;
    WallTime now{};
    // So long after a pod's start its use of the CPU counts only while it is ready.
    std::chrono::seconds cpu_start{300};
    // A pod that became unready so soon after its start was never ready.
    std::chrono::seconds readiness_delay{30};
};

struct Proposal {
    std::int32_t replicas = 0;
    std::int64_t usage = 0;    // a pod's on average, or all of it
    std::int32_t percent = 0;  // of what the pods request
};

// For Utilization of a resource that pods request; `container`: "" for all of them.
base::Result<Proposal> by_utilization(const ScaledPods& scaled, Samples samples,
                                      const std::string& resource, const std::string& container,
                                      std::int32_t target_percent);
// For AverageValue of what each pod has; `resource`: "" for a metric that is none.
base::Result<Proposal> by_average(const ScaledPods& scaled, Samples samples,
                                  const std::string& resource, std::int64_t target);
// For Value of something else than pods.
base::Result<Proposal> by_value(const ScaledPods& scaled, std::int64_t measured,
                                std::int64_t target);
// For its AverageValue.
Proposal by_share(const ScaledPods& scaled, std::int64_t measured, std::int64_t target);

}  // namespace controllers
