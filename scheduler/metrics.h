#pragma once
// Upstream's scheduler_* series, in the base::component_metrics() of the constructing thread. After
// its first use, a series is found without a lock. Scheduler loop; nothing here fails.

#include <array>
#include <chrono>
#include <map>
#include <string>
#include <utility>

#include "base/metrics.h"
#include "scheduler/queue.h"

namespace scheduler {

// The series that have no profile. They exist also while this process is not the leader.
class SchedulerMetrics {
  public:
    SchedulerMetrics();

    void set_pending(const Queue& queue, std::size_t gated);
    void clear_pending();
    // As QueueOptions::on_enter.
    void entered(SubQueue queue, const char* event);
    void node_chosen(std::chrono::nanoseconds algorithm_time) {
        algorithm_.observe(algorithm_time);
    }
    void preemption_attempted(std::size_t victims);
    void pod_bound(Queue::History history, Queue::Time now);

  private:
    // Upstream's label for this many attempts or more is "15+".
    static constexpr std::size_t kMaxAttempts = 15;

    base::Gauge& pending(const char* queue);

    base::Registry& registry_;
    base::Histogram& algorithm_;
    base::Histogram& attempts_;
    base::Counter& preemptions_;
    base::Histogram& victims_;
    std::array<base::Gauge*, 4> pending_;
    std::array<base::Histogram*, kMaxAttempts + 1> sli_{};  // by the number of attempts
    std::map<std::pair<SubQueue, const char*>, base::Counter*> incoming_;
};

class ProfileMetrics {
  public:
    enum class Result { kScheduled, kUnschedulable, kError };
    // Filter includes PreFilter, Score includes PreScore, and PreBind is the binding of volumes.
    enum class Point { kFilter, kPostFilter, kScore, kPreBind, kBind };

    explicit ProfileMetrics(std::string profile);

    void attempt_ended(Result result, std::chrono::nanoseconds latency);
    void point_ended(Point point, bool succeeded, std::chrono::nanoseconds latency);

  private:
    base::Registry& registry_;
    std::string profile_;
    std::array<std::pair<base::Counter*, base::Histogram*>, 3> attempts_{};  // by Result
    std::array<base::Histogram*, 10> points_{};                              // by Point and outcome
};

}  // namespace scheduler
