#include "api/client/workqueue_metrics.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "base/clock.h"

namespace api {

WorkQueueMetrics::WorkQueueMetrics(base::Loop& loop, const std::string& name,
                                   const Processing* processing)
    : processing_(processing),
      adds_(base::component_metrics().counter(
          "workqueue_adds_total", "Number of keys added to a work queue.", {{"name", name}})),
      retries_(base::component_metrics().counter(
          "workqueue_retries_total", "Number of keys requeued after a failure.", {{"name", name}})),
      depth_(base::component_metrics().gauge(
          "workqueue_depth", "Number of keys that wait in a work queue.", {{"name", name}})),
      unfinished_(base::component_metrics().gauge(
          "workqueue_unfinished_work_seconds",
          "Total time spent on the keys that are still being processed, in whole seconds.",
          {{"name", name}})),
      longest_(base::component_metrics().gauge(
          "workqueue_longest_running_processor_seconds",
          "Longest time spent on a key that is still being processed, in whole seconds.",
          {{"name", name}})),
      queue_duration_(base::component_metrics().histogram(
          "workqueue_queue_duration_seconds", "Time that a key waits in a work queue, in seconds.",
          base::exponential_bounds(1e-8, 10, 10), {{"name", name}})),
      work_duration_(base::component_metrics().histogram(
          "workqueue_work_duration_seconds", "Time that processing a key takes, in seconds.",
          base::exponential_bounds(1e-8, 10, 10), {{"name", name}})),
      timer_(loop) {}

WorkQueueMetrics::~WorkQueueMetrics() {
    unfinished_.add(-own_unfinished_);
    longest_.set(0);
}

void WorkQueueMetrics::started(std::chrono::nanoseconds waited) {
    depth_.add(-1);
    queue_duration_.observe(waited);
    if (!std::exchange(is_sampling_, true))
        timer_.after(base::Millis(1000), [this] { sample_unfinished(); });
}

void WorkQueueMetrics::sample_unfinished() {
    const auto now = base::steady_now();
    std::chrono::nanoseconds total{0};
    std::chrono::nanoseconds longest{0};
    for (const auto& [key, since] : *processing_) {
        total += now - since;
        longest = std::max<std::chrono::nanoseconds>(longest, now - since);
    }
    const std::int64_t seconds = total / std::chrono::seconds(1);
    unfinished_.add(seconds - std::exchange(own_unfinished_, seconds));
    longest_.set(longest / std::chrono::seconds(1));
    is_sampling_ = !processing_->empty();
    if (is_sampling_) timer_.after(base::Millis(1000), [this] { sample_unfinished(); });
}

std::string queue_name_of(const std::string& controller) {
    constexpr std::pair<std::string_view, std::string_view> kUpstreamNames[] = {
        {"apiservice-availability", "RemoteAvailabilityController"},
        {"certificate-controller", "certificate"},
        {"clusterrole-aggregation-controller", "ClusterRoleAggregator"},
        {"cronjob-controller", "cronjob"},
        {"daemonset-controller", "daemonset"},
        {"deployment-controller", "deployment"},
        {"disruption-controller", "disruption"},
        {"endpoint-controller", "endpoint"},
        {"endpointslice-controller", "endpoint_slice"},
        {"endpointslice-mirroring-controller", "endpoint_slice_mirroring"},
        {"ephemeral-volume-controller", "ephemeral_volume"},
        {"garbage-collector", "garbage_collector_attempt_to_delete"},
        {"horizontal-pod-autoscaler", "horizontalpodautoscaler"},
        {"job-controller", "job"},
        {"job-orphans", "job_orphan_pod"},
        {"namespace-controller", "namespace"},
        {"node-lifecycle-controller", "node_lifecycle_controller"},
        {"replicaset-controller", "replicaset"},
        {"replication-controller", "replicationmanager"},
        {"resourceclaim-controller", "resource_claim"},
        {"resourcequota-controller", "resourcequota_primary"},
        {"root-ca-certificate-publisher", "root_ca_cert_publisher"},
        {"serviceaccount-controller", "serviceaccount"},
        {"statefulset-controller", "statefulset"},
        {"taint-eviction-controller", "noexec_taint_pod"},
        {"ttl-after-finished-controller", "ttl_jobs_to_delete"},
        {"ttl-controller", "ttlcontroller"},
    };
    for (const auto& [own, upstream] : kUpstreamNames)
        if (own == controller) return std::string(upstream);
    return controller;
}

}  // namespace api
