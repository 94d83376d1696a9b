#pragma once
// The status of a Job, and how the ends of its pods get into it without one being lost or counted
// twice: first the status names pods that have ended, then these are let go (they lose their
// finalizer), then they become part of the counters. Pure.

#include <string>

#include "controllers/workloads/job_plan.h"

namespace controllers {

// Whether the job has ended, for good or ill.
bool is_finished(const api::batch::Job& job);
// Whether another controller than this one looks after the job.
bool is_managed_elsewhere(const api::batch::Job& job);

// What this look at the job found, but for its end. `removed`: active ones that were just asked to
// end; `made`: new ones.
void set_job_counts(const JobView& view, const JobTally& tally, const Pods& removed, int made,
                    api::batch::JobStatus* status);
// Says whether the job is suspended. Answers the reason of the event that tells users so, "" when
// nothing changed.
std::string say_suspended(const api::batch::Job& job, WallTime now, api::batch::JobStatus* status);

struct JobCount {
    Pods let_go;        // once the status is written
    bool more = false;  // the status names so many already that others have to wait
};
// Names in `status` the pods whose end counts now, and the end that the job comes to.
JobCount count_ended(const JobView& view, const JobTally& tally, const std::optional<JobEnd>& end,
                     api::batch::JobStatus* status);
// Counts for good those that are named and were let go.
void settle_counted(const JobView& view, api::batch::JobStatus* status);
// Declares the end, unless there is still something to count or to wait for. Whether it did.
bool declare_end(const JobEnd& end, const JobCount& count, WallTime now,
                 api::batch::JobStatus* status);

}  // namespace controllers
