#pragma once
// JobMetrics: upstream's job_controller_* series, in the base::component_metrics() of the
// constructing thread. Controller loop; nothing here fails.

#include <array>
#include <chrono>
#include <utility>

#include "base/metrics.h"
#include "controllers/workloads/job_plan.h"

namespace controllers {

class JobMetrics {
  public:
    // kReconciling: the sync waited for the effects of an earlier one.
    enum class Action { kReconciling, kTracking, kPodsCreated, kPodsDeleted };

    void synced(const api::batch::Job& job, Action action, bool succeeded,
                std::chrono::nanoseconds latency);
    // Counts the pods that a status update added to the Job's counters.
    void status_written(const api::batch::Job& before, const api::batch::Job& after);
    void finished(const api::batch::Job& job, const JobEnd& end);

  private:
    void count_pods(const api::batch::Job& job, bool succeeded, int count);

    base::Registry& registry_ = base::component_metrics();
    // By action, completion mode and result.
    std::array<std::pair<base::Counter*, base::Histogram*>, 16> syncs_{};
    std::array<base::Counter*, 4> pods_{};  // by completion mode and result
};

}  // namespace controllers
