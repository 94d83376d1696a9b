#pragma once
// WorkQueueMetrics: upstream's workqueue_* series of one WorkQueue, which owns it. Queues of the
// same name share their series. Used on the queue's loop; it cannot fail.

#include <string>
#include <unordered_map>

#include "base/loop.h"
#include "base/metrics.h"

namespace api {

class WorkQueueMetrics {
  public:
    // The keys that are being processed, and since when.
    using Processing = std::unordered_map<std::string, base::SteadyTime>;

    // `processing` outlives it.
    WorkQueueMetrics(base::Loop& loop, const std::string& name, const Processing* processing);
    ~WorkQueueMetrics();
    WorkQueueMetrics(const WorkQueueMetrics&) = delete;
    WorkQueueMetrics& operator=(const WorkQueueMetrics&) = delete;

    void added() {
        adds_.add();
        depth_.add(1);
    }
    void retried() { retries_.add(); }
    void started(std::chrono::nanoseconds waited);
    void finished(std::chrono::nanoseconds worked) { work_duration_.observe(worked); }
    void dropped(std::size_t keys) { depth_.add(-static_cast<std::int64_t>(keys)); }

  private:
    // Repeats every second until nothing is being processed, so an idle queue has no timer.
    void sample_unfinished();

    const Processing* processing_;
    base::Counter& adds_;
    base::Counter& retries_;
    base::Gauge& depth_;
    base::Gauge& unfinished_;
    base::Gauge& longest_;
    base::Histogram& queue_duration_;
    base::Histogram& work_duration_;
    base::Timer timer_;
    bool is_sampling_ = false;
    std::int64_t own_unfinished_ = 0;  // this queue's share of unfinished_
};

// The name that upstream gives the queue of this controller; its own name if there is no such
// queue.
std::string queue_name_of(const std::string& controller);

}  // namespace api
