#include "controllers/workloads/job_status.h"

#include <algorithm>
#include <set>

#include "api/conditions.h"
#include "api/release.h"

namespace controllers {
namespace {

using api::batch::Job;
using api::batch::JobStatus;
using api::core::Pod;

constexpr const char* kThisController = "kubernetes.io/job-controller";
// Pods that a status names at one time.
constexpr int kMaxUncounted = 500;

bool is_true(const JobStatus& status, std::string_view type) {
    const auto* c = api::find_condition(status.conditions(), type);
    return c != nullptr && c->status() == "True";
}

// False when it says so already.
bool set_condition(const char* type, const char* value, const std::string& reason,
                   const std::string& message, WallTime now, JobStatus* status) {
    auto* all = status->mutable_conditions();
    const auto it =
        std::find_if(all->begin(), all->end(), [&](const auto& c) { return c.type() == type; });
    auto* c = it == all->end() ? all->Add() : &*it;
    if (c->status() == value) return false;
    c->set_type(type);
    c->set_status(value);
    c->set_reason(reason);
    c->set_message(message);
    *c->mutable_lastprobetime() = api::to_time(now);
    *c->mutable_lasttransitiontime() = api::to_time(now);
    return true;
}

// Whether the pod's end, as it is or will be, has its effect on the job.
bool may_go(const JobView& view, const JobTally& tally, bool ends, const Pod& pod) {
    if (ends || api::is_deleting(*view.job) || has_succeeded(pod)) return true;
    if (!has_failed(*view.job, pod)) return false;
    const auto index = completion_index(*view.job, pod);
    const auto kept = index ? tally.kept.find(*index) : tally.kept.end();
    return kept == tally.kept.end() || kept->second->metadata().uid() != pod.metadata().uid();
}

}  // namespace

bool is_finished(const Job& job) {
    return is_true(job.status(), "Complete") || is_true(job.status(), "Failed");
}

bool is_managed_elsewhere(const Job& job) {
    return job.spec().has_managedby() && job.spec().managedby() != kThisController;
}

void set_job_counts(const JobView& view, const JobTally& tally, const Pods& removed, int made,
                    JobStatus* status) {
    int ready = tally.ready;
    int terminating = tally.terminating;
    for (const auto& pod : removed) {
        if (is_ready(*pod)) --ready;
        // One without a node is gone.
        if (!pod->spec().nodename().empty()) ++terminating;
    }
    status->set_active(static_cast<int>(tally.active.size() - removed.size()) + made);
    status->set_ready(ready);
    status->set_terminating(terminating);
    if (!status->has_starttime() && !view.job->spec().suspend())
        *status->mutable_starttime() = api::to_time(view.now);
    status->mutable_uncountedterminatedpods();
}

std::string say_suspended(const Job& job, WallTime now, JobStatus* status) {
    if (job.spec().suspend()) {
        if (!set_condition("Suspended", "True", "JobSuspended", "Job suspended", now, status))
            return {};
        // The deadline counts from the resumption.
        if (api::is_enabled("MutableSchedulingDirectivesForSuspendedJobs"))
            status->clear_starttime();
        return "Suspended";
    }
    if (!is_true(*status, "Suspended")) return {};
    set_condition("Suspended", "False", "JobResumed", "Job resumed", now, status);
    *status->mutable_starttime() = api::to_time(now);
    return "Resumed";
}

JobCount count_ended(const JobView& view, const JobTally& tally, const std::optional<JobEnd>& end,
                     JobStatus* status) {
    const Job& job = *view.job;
    const bool indexed = is_indexed(job);
    auto* uncounted = status->mutable_uncountedterminatedpods();
    const std::set<std::string> succeeded(uncounted->succeeded().begin(),
                                          uncounted->succeeded().end());
    const std::set<std::string> failed(uncounted->failed().begin(), uncounted->failed().end());
    auto indexes = base::IndexSet::parse(status->completedindexes()).value_or(base::IndexSet());
    indexes.cut(indexed ? job.spec().completions() : 0);
    JobCount out;
    int named = uncounted->succeeded_size() + uncounted->failed_size();
    for (const auto& pod : view.pods) {
        if (!view.holds(*pod) || !may_go(view, tally, end.has_value(), *pod)) continue;
        if (named >= kMaxUncounted) {
            out.more = true;
            break;
        }
        out.let_go.push_back(pod);
        const std::string& uid = pod->metadata().uid();
        const auto index = completion_index(job, *pod);
        if ((indexed && !index) || succeeded.count(uid) + failed.count(uid) != 0) continue;
        if (has_succeeded(*pod)) {
            // Of an indexed one the index tells that it was counted.
            if (!indexed)
                uncounted->add_succeeded(uid);
            else if (!indexes.contains(*index))
                indexes.insert(*index);
            else
                continue;
            ++named;
        } else if (has_failed(job, *pod) || (end && !end->success)) {
            // With a job that fails, those that still ran have failed.
            if (!counts_as_failure(job, *pod)) continue;
            if (is_true(job.status(), "SuccessCriteriaMet") && is_stopped_with_job(job, *pod))
                continue;
            uncounted->add_failed(uid);
            ++named;
        }
    }
    if (indexed) {
        status->set_completedindexes(indexes.to_string());
        status->set_succeeded(static_cast<int>(indexes.size()));
    }
    if (job.spec().has_backofflimitperindex())
        status->set_failedindexes(tally.failed_indexes.to_string());
    if (end)
        set_condition(end->success ? "SuccessCriteriaMet" : "FailureTarget", "True", end->reason,
                      end->message, view.now, status);
    return out;
}

void settle_counted(const JobView& view, JobStatus* status) {
    auto* uncounted = status->mutable_uncountedterminatedpods();
    if (uncounted->succeeded().empty() && uncounted->failed().empty()) return;
    std::set<std::string_view> held;
    for (const auto& pod : view.pods)
        if (view.holds(*pod)) held.insert(pod->metadata().uid());
    const auto settle = [&](auto* uids) {
        const auto kept = std::remove_if(uids->begin(), uids->end(),
                                         [&](const auto& uid) { return held.count(uid) == 0; });
        const auto count = static_cast<int>(uids->end() - kept);
        uids->erase(kept, uids->end());
        return count;
    };
    status->set_succeeded(status->succeeded() + settle(uncounted->mutable_succeeded()));
    status->set_failed(status->failed() + settle(uncounted->mutable_failed()));
}

bool declare_end(const JobEnd& end, const JobCount& count, WallTime now, JobStatus* status) {
    const auto& uncounted = status->uncountedterminatedpods();
    if (count.more || status->terminating() > 0 || uncounted.succeeded_size() > 0 ||
        uncounted.failed_size() > 0)
        return false;
    set_condition(end.success ? "Complete" : "Failed", "True", end.reason, end.message, now,
                  status);
    if (end.success) *status->mutable_completiontime() = api::to_time(now);
    return true;
}

}  // namespace controllers
