#pragma once
// What a Job wants to know of one of its pods: its index, whether and when it ended, and what the
// job's policies say to that. Pure.

#include <optional>
#include <string>

#include "api/proto/batch_v1.pb.h"
#include "base/index_set.h"
#include "controllers/pod_util.h"

namespace controllers {

// Holds a pod until its end is counted.
inline constexpr const char* kJobTracking = "batch.kubernetes.io/job-tracking";
inline constexpr const char* kCompletionIndex = "batch.kubernetes.io/job-completion-index";
inline constexpr const char* kIndexFailures = "batch.kubernetes.io/job-index-failure-count";
inline constexpr const char* kIgnoredFailures =
    "batch.kubernetes.io/job-index-ignored-failure-count";

bool is_indexed(const api::batch::Job& job);
// Those that failed are replaced when they have ended, not as soon as they are asked to.
bool replaces_ended_only(const api::batch::Job& job);
// The index that the pod has of those that the job asks for; nullopt for any other pod.
std::optional<std::int64_t> completion_index(const api::batch::Job& job, const api::core::Pod& pod);
bool has_succeeded(const api::core::Pod& pod);
bool has_failed(const api::batch::Job& job, const api::core::Pod& pod);
WallTime end_of_pod(const api::core::Pod& pod);

// What the job's podFailurePolicy says to a failed pod: the action of the first rule that matches;
// "" without one.
struct FailureVerdict {
    std::string action;
    std::string message;  // of a rule that ends the job
};
FailureVerdict judge_failure(const api::batch::Job& job, const api::core::Pod& pod);
// Whether it counts against backoffLimit, or backoffLimitPerIndex.
bool counts_as_failure(const api::batch::Job& job, const api::core::Pod& pod);

// Whether the pod is terminating while the Job's outcome is already recorded. The controller deletes
// the remaining pods then, so their end says nothing about their work.
bool is_stopped_with_job(const api::batch::Job& job, const api::core::Pod& pod);
// How often the pod's index had failed before it, as far as counted, or as far as ignored.
int failures_before(const api::core::Pod& pod, const char* which = kIndexFailures);
// Whether this failure was one too many for its index.
bool fails_its_index(const api::batch::Job& job, const api::core::Pod& pod);

// "Matched rules at index 0" when the successPolicy is met by these indexes; "" otherwise.
std::string success_of(const api::batch::Job& job, const base::IndexSet& succeeded);

// A pod of the job, for this index (nullopt: the job has none). `last` is the failed one that it
// replaces; null for a first one.
std::shared_ptr<api::core::Pod> job_pod(const api::batch::Job& job,
                                        std::optional<std::int64_t> index,
                                        const api::core::Pod* last);

}  // namespace controllers
