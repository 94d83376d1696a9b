#include "controllers/workloads/job_metrics.h"

namespace controllers {
namespace {

const char* completion_mode_label(const api::batch::Job& job) {
    return job.spec().completionmode() == "Indexed" ? "Indexed" : "NonIndexed";
}

std::size_t series_index(const api::batch::Job& job, bool succeeded) {
    return (job.spec().completionmode() == "Indexed" ? 2U : 0U) + (succeeded ? 1U : 0U);
}

}  // namespace

void JobMetrics::synced(const api::batch::Job& job, Action action, bool succeeded,
                        std::chrono::nanoseconds latency) {
    constexpr const char* kActions[] = {"reconciling", "tracking", "pods_created", "pods_deleted"};
    const auto index = static_cast<std::size_t>(action);
    auto& [count, duration] = syncs_[4 * index + series_index(job, succeeded)];
    if (count == nullptr) {
        const char* const mode = completion_mode_label(job);
        const char* const result = succeeded ? "success" : "error";
        count = &registry_.counter(
            "job_controller_job_syncs_total", "Number of Job syncs.",
            {{"action", kActions[index]}, {"completion_mode", mode}, {"result", result}});
        duration = &registry_.histogram(
            "job_controller_job_sync_duration_seconds", "Duration of a Job sync, in seconds.",
            base::exponential_bounds(0.004, 2, 15),
            {{"action", kActions[index]}, {"completion_mode", mode}, {"result", result}});
    }
    count->add();
    duration->observe(latency);
}

void JobMetrics::count_pods(const api::batch::Job& job, bool succeeded, int count) {
    auto& counter = pods_[series_index(job, succeeded)];
    if (counter == nullptr)
        counter = &registry_.counter("job_controller_job_pods_finished_total",
                                     "Number of finished pods that Jobs have counted.",
                                     {{"completion_mode", completion_mode_label(job)},
                                      {"result", succeeded ? "succeeded" : "failed"}});
    // Scaling an Indexed Job down lowers its counters.
    if (count > 0) counter->add(static_cast<std::uint64_t>(count));
}

void JobMetrics::status_written(const api::batch::Job& before, const api::batch::Job& after) {
    count_pods(after, true, after.status().succeeded() - before.status().succeeded());
    count_pods(after, false, after.status().failed() - before.status().failed());
}

void JobMetrics::finished(const api::batch::Job& job, const JobEnd& end) {
    // The reason can come from a condition that a client wrote.
    static auto* reasons = new base::LabelLimit(32);
    registry_
        .counter("job_controller_jobs_finished_total", "Number of finished Jobs.",
                 {{"completion_mode", completion_mode_label(job)},
                  {"reason", reasons->bounded(end.reason)},
                  {"result", end.success ? "succeeded" : "failed"}})
        .add();
}

}  // namespace controllers
