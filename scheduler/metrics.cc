#include "scheduler/metrics.h"

#include <algorithm>

namespace scheduler {
namespace {

constexpr const char* kSubQueueLabels[] = {"active", "backoff", "unschedulable"};

}  // namespace

SchedulerMetrics::SchedulerMetrics()
    : registry_(base::component_metrics()),
      algorithm_(registry_.histogram("scheduler_scheduling_algorithm_duration_seconds",
                                     "Time that choosing a node for a pod takes, in seconds.",
                                     base::exponential_bounds(0.001, 2, 15))),
      attempts_(registry_.histogram("scheduler_pod_scheduling_attempts",
                                    "Number of attempts that a scheduled pod needed.",
                                    base::exponential_bounds(1, 2, 5))),
      preemptions_(registry_.counter("scheduler_preemption_attempts_total",
                                     "Number of searches for pods to preempt.")),
      victims_(registry_.histogram("scheduler_preemption_victims",
                                   "Number of pods that a preemption selects.",
                                   base::exponential_bounds(1, 2, 7))),
      pending_{&pending("active"), &pending("backoff"), &pending("unschedulable"),
               &pending("gated")} {}

base::Gauge& SchedulerMetrics::pending(const char* queue) {
    return registry_.gauge("scheduler_pending_pods", "Number of pods that wait for a node.",
                           {{"queue", queue}});
}

void SchedulerMetrics::set_pending(const Queue& queue, std::size_t gated) {
    const std::array counts{queue.active(), queue.backing_off(), queue.unschedulable(), gated};
    for (std::size_t i = 0; i < counts.size(); ++i)
        pending_[i]->set(static_cast<std::int64_t>(counts[i]));
}

void SchedulerMetrics::clear_pending() {
    for (auto* gauge : pending_)
        gauge->set(0);
}

void SchedulerMetrics::entered(SubQueue queue, const char* event) {
    auto& counter = incoming_[{queue, event}];
    if (counter == nullptr)
        counter = &registry_.counter(
            "scheduler_queue_incoming_pods_total",
            "Number of pods added to a scheduling queue, by cause.",
            {{"event", event}, {"queue", kSubQueueLabels[static_cast<std::size_t>(queue)]}});
    counter->add();
}

void SchedulerMetrics::preemption_attempted(std::size_t victims) {
    preemptions_.add();
    if (victims > 0) victims_.observe(static_cast<double>(victims));
}

void SchedulerMetrics::pod_bound(Queue::History history, Queue::Time now) {
    attempts_.observe(static_cast<double>(history.attempts));
    const std::size_t attempts = std::min(static_cast<std::size_t>(history.attempts), kMaxAttempts);
    auto& sli = sli_[attempts];
    if (sli == nullptr)
        sli = &registry_.histogram(
            "scheduler_pod_scheduling_sli_duration_seconds",
            "Time from when a pod enters the scheduling queue until it is bound, in seconds.",
            base::exponential_bounds(0.01, 2, 20),
            {{"attempts", std::to_string(attempts) + (attempts == kMaxAttempts ? "+" : "")}});
    sli->observe(now - history.queued);
}

ProfileMetrics::ProfileMetrics(std::string profile)
    : registry_(base::component_metrics()), profile_(std::move(profile)) {
    constexpr const char* kResults[] = {"scheduled", "unschedulable", "error"};
    for (std::size_t i = 0; i < attempts_.size(); ++i)
        attempts_[i] = {
            &registry_.counter("scheduler_schedule_attempts_total",
                               "Number of attempts to schedule a pod.",
                               {{"profile", profile_}, {"result", kResults[i]}}),
            &registry_.histogram(
                "scheduler_scheduling_attempt_duration_seconds",
                "Duration of an attempt to schedule a pod, with its binding, in seconds.",
                base::exponential_bounds(0.001, 2, 15),
                {{"profile", profile_}, {"result", kResults[i]}})};
}

void ProfileMetrics::attempt_ended(Result result, std::chrono::nanoseconds latency) {
    const auto [count, duration] = attempts_[static_cast<std::size_t>(result)];
    count->add();
    duration->observe(latency);
}

void ProfileMetrics::point_ended(Point point, bool succeeded, std::chrono::nanoseconds latency) {
    constexpr const char* kPoints[] = {"Filter", "PostFilter", "Score", "PreBind", "Bind"};
    const auto index = static_cast<std::size_t>(point);
    auto& histogram = points_[2 * index + (succeeded ? 1 : 0)];
    if (histogram == nullptr) {
        const char* const failure = point >= Point::kPreBind ? "Error" : "Unschedulable";
        histogram = &registry_.histogram(
            "scheduler_framework_extension_point_duration_seconds",
            "Time that all plugins of an extension point take for a pod, in seconds.",
            base::exponential_bounds(0.0001, 2, 12),
            {{"extension_point", kPoints[index]},
             {"profile", profile_},
             {"status", succeeded ? "Success" : failure}});
    }
    histogram->observe(latency);
}

}  // namespace scheduler
