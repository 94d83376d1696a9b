#pragma once
// What a Job needs next, decided from its pods: whether it ends, which pods it has too many of or
// lacks, how long it waits after failures. Pure.

#include <map>
#include <optional>
#include <string>
#include <unordered_set>
#include <vector>

#include "controllers/workloads/job_pods.h"

namespace controllers {

struct JobView {
    api::Ptr<api::batch::Job> job;
    Pods pods;  // all that it claims
    // Uids of pods that were let go, though they may still look held.
    const std::unordered_set<std::string>* let_go;
    WallTime now;

    // Whether the end of the pod waits to be counted.
    bool holds(const api::core::Pod& pod) const {
        return api::has_finalizer(pod, kJobTracking) && let_go->count(pod.metadata().uid()) == 0;
    }
};

// The job's pods, sorted and counted.
struct JobTally {
    Pods active;
    int ready = 0;
    int terminating = 0;
    Pods new_succeeded;  // those that the status does not name yet
    Pods new_failed;
    Pods new_disrupted;          // failed by a disruption that the podFailurePolicy ignores
    std::int64_t succeeded = 0;  // with what the status says
    std::int64_t failed = 0;
    base::IndexSet succeeded_indexes;
    base::IndexSet failed_indexes;
    // With backoffLimitPerIndex, by index: the newest failed pod, which tells its successor how
    // often the index failed. It stays until that is there.
    std::map<std::int64_t, PodPtr> kept;
};
JobTally tally_of(const JobView& view);

// Failures in a row. Kept in memory only: after a change of leaders the waiting begins anew.
struct JobFailures {
    int count = 0;  // since the last success
    WallTime last{};
};
JobFailures failures_after(JobFailures before, const JobTally& tally);
// When the next pod may come after so many failures: 10 s after the last, doubled each time, at
// most 10 min.
WallTime retry_time(const JobFailures& failures);

struct JobEnd {
    bool success = false;
    std::string reason;
    std::string message;
};

struct JobStep {
    std::optional<JobEnd> end;
    // Pods that go. Before an end they count as its outcome says; otherwise as nothing: they are
    // let go first.
    Pods remove;
    int create = 0;
    std::vector<std::int64_t> indexes;  // of an indexed job's new pods
    std::optional<WallTime> again;      // when there is something to do without any change
};
JobStep next_step(const JobView& view, const JobTally& tally, const JobFailures& failures);

}  // namespace controllers
