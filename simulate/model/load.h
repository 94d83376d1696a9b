#pragma once
// Load: the CPU and memory that pods use, for HPAs. A workload's load is shared equally among its
// ready pods. Without one, its HPA gets no metrics and keeps its replica count.

#include <optional>

#include "api/proto/autoscaling_v2.pb.h"
#include "api/selector.h"
#include "simulate/model/dump.h"
#include "simulate/model/mirror.h"

namespace simulate {

using HpaPtr = api::Ptr<api::autoscalingv2::HorizontalPodAutoscaler>;
// Null if it has none.
HpaPtr hpa_of(const std::string& workload, const Objects& objects);

struct WorkloadLoad {
    std::map<std::string, double> totals;  // in cores and bytes, by resource
    std::optional<double> factor;          // instead: a multiple of the load in the dump
};

class Load {
  public:
    // Both outlive it.
    Load(const Dump& dump, const Mirror& mirror) : dump_(dump), mirror_(mirror) {}

    // InvalidArgument if the workload has no HPA, or a factor has no dumped load to apply to.
    base::Status set(const std::string& workload, WorkloadLoad load, Caveats* caveats);
    // A PodMetricsList.
    json::value metrics(const std::string& namespace_name, const api::LabelSelector& pods) const;

  private:
    const Dump& dump_;
    const Mirror& mirror_;
    std::map<std::string, std::map<std::string, double>> totals_;  // by workload
};

}  // namespace simulate
