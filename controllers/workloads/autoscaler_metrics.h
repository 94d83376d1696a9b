#pragma once
// AutoscalerMetrics: what each metric of an autoscaler says now, how many pods that asks for, and
// how its status tells it. On the client's loop.

#include <memory>
#include <string>

#include "api/proto/autoscaling_v2.pb.h"
#include "controllers/workloads/autoscaler_usage.h"
#include "controllers/workloads/metrics_api.h"
#include "controllers/workloads/scale_targets.h"

namespace controllers {

struct MetricAnswer {
    std::int32_t replicas = 0;
    std::string name;  // "cpu resource utilization (percentage of request)"
    api::autoscalingv2::MetricStatus status;
};

// The reason of a condition and event that tell of a metric that cannot be had.
std::string failure_reason(const api::autoscalingv2::MetricSpec& metric);
// What stands before its error where several are summed up: "failed to get cpu resource metric
// value".
std::string failure_context(const api::autoscalingv2::MetricSpec& metric);

class AutoscalerMetrics {
  public:
    // `kinds` outlives this.
    AutoscalerMetrics(std::shared_ptr<api::Client> client, const ScaleTargets& kinds)
        : metrics_(std::move(client)), kinds_(kinds) {}

    // `selector`: of the scaled pods.
    base::Task<MetricAnswer> ask(api::autoscalingv2::MetricSpec metric, std::string namespace_name,
                                 std::string selector, ScaledPods scaled);

  private:
    base::Task<MetricAnswer> resource(api::autoscalingv2::MetricSpec metric,
                                      std::string namespace_name, std::string selector,
                                      ScaledPods scaled);
    base::Task<MetricAnswer> pods(api::autoscalingv2::PodsMetricSource metric,
                                  std::string namespace_name, std::string selector,
                                  ScaledPods scaled);
    base::Task<MetricAnswer> object(api::autoscalingv2::ObjectMetricSource metric,
                                    std::string namespace_name, ScaledPods scaled);
    base::Task<MetricAnswer> external(api::autoscalingv2::ExternalMetricSource metric,
                                      std::string namespace_name, ScaledPods scaled);

    MetricsApi metrics_;
    const ScaleTargets& kinds_;
};

}  // namespace controllers
