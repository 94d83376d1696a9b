#include "controllers/workloads/job_plan.h"

#include <algorithm>
#include <set>

#include "base/later.h"
#include "controllers/workloads/pods_to_delete.h"

namespace controllers {
namespace {

using api::batch::Job;
using api::core::Pod;

constexpr int kBurst = 500;
constexpr std::chrono::seconds kFirstBackoff{10};
constexpr std::chrono::minutes kMaxBackoff{10};

const api::batch::JobCondition* condition_of(const Job& job, std::string_view type) {
    for (const auto& condition : job.status().conditions())
        if (condition.type() == type && condition.status() == "True") return &condition;
    return nullptr;
}

std::int64_t restarts(const Pods& pods) {
    std::int64_t out = 0;
    for (const auto& pod : pods)
        if (pod->status().phase() == "Running" || pod->status().phase() == "Pending")
            for (const auto* all :
                 {&pod->status().initcontainerstatuses(), &pod->status().containerstatuses()})
                for (const auto& status : *all)
                    out += status.restartcount();
    return out;
}

bool exceeds_backoff_limit(const JobView& view, const JobTally& tally) {
    const Job& job = *view.job;
    const int limit = job.spec().backofflimit();
    if (tally.failed > limit) return true;
    if (job.spec().template_().spec().restartpolicy() != "OnFailure") return false;
    const std::int64_t count = restarts(view.pods);
    return limit == 0 ? count > 0 : count >= limit;
}

std::optional<WallTime> deadline(const JobView& view) {
    const Job& job = *view.job;
    if (!job.spec().has_activedeadlineseconds() || job.spec().suspend()) return std::nullopt;
    // A Job without a start time gets one in this sync.
    const WallTime start =
        job.status().has_starttime() ? api::from_time(job.status().starttime()) : view.now;
    return base::later(start, std::chrono::seconds(job.spec().activedeadlineseconds()));
}

std::optional<JobEnd> failed_indexes_end(const Job& job, const JobTally& tally) {
    if (!job.spec().has_backofflimitperindex()) return std::nullopt;
    const std::int64_t failed = tally.failed_indexes.size();
    if (job.spec().has_maxfailedindexes() && failed > job.spec().maxfailedindexes())
        return JobEnd{false, "MaxFailedIndexesExceeded",
                      "Job has exceeded the specified maximal number of failed indexes"};
    if (failed > 0 && failed + tally.succeeded_indexes.size() >= job.spec().completions())
        return JobEnd{false, "FailedIndexes", "Job has failed indexes"};
    return std::nullopt;
}

// An end that does not wait for the pods that still run.
std::optional<JobEnd> early_end(const JobView& view, const JobTally& tally) {
    const Job& job = *view.job;
    if (const auto* said = condition_of(job, "SuccessCriteriaMet"))
        return JobEnd{true, said->reason(), said->message()};
    if (const auto* said = condition_of(job, "FailureTarget"))
        return JobEnd{false, said->reason(), said->message()};
    if (job.spec().has_podfailurepolicy())
        for (const auto& pod : view.pods)
            if (has_failed(job, *pod))
                if (auto verdict = judge_failure(job, *pod); verdict.action == "FailJob")
                    return JobEnd{false, "PodFailurePolicy", std::move(verdict.message)};
    if (exceeds_backoff_limit(view, tally))
        return JobEnd{false, "BackoffLimitExceeded", "Job has reached the specified backoff limit"};
    if (const auto at = deadline(view); at && *at <= view.now)
        return JobEnd{false, "DeadlineExceeded", "Job was active longer than specified deadline"};
    if (auto end = failed_indexes_end(job, tally)) return end;
    if (is_indexed(job))
        if (auto matched = success_of(job, tally.succeeded_indexes); !matched.empty())
            return JobEnd{true, "SuccessPolicy", std::move(matched)};
    return std::nullopt;
}

bool is_complete(const Job& job, const JobTally& tally) {
    if (!tally.active.empty()) return false;
    return job.spec().has_completions() ? tally.succeeded >= job.spec().completions()
                                        : tally.succeeded > 0;
}

std::size_t wanted_pods(const Job& job, const JobTally& tally) {
    if (job.spec().suspend()) return 0;
    const auto most = static_cast<std::size_t>(std::max(job.spec().parallelism(), 0));
    // With the first success no more are begun.
    if (!job.spec().has_completions()) return tally.succeeded > 0 ? tally.active.size() : most;
    const std::int64_t left = job.spec().completions() - tally.succeeded;
    return std::min(most, static_cast<std::size_t>(std::max<std::int64_t>(left, 0)));
}

// Those of an indexed job that are of no use whatever the number: without a valid index, and all
// but the most advanced one of each.
Pods useless(const JobView& view, const JobTally& tally) {
    if (!is_indexed(*view.job)) return {};
    std::map<std::int64_t, Pods> by_index;
    Pods out;
    for (const auto& pod : tally.active)
        if (const auto index = completion_index(*view.job, *pod))
            by_index[*index].push_back(pod);
        else
            out.push_back(pod);
    for (auto& [index, pods] : by_index) {
        if (pods.size() == 1) continue;
        const std::size_t surplus = pods.size() - 1;
        for (auto& pod : job_pods_to_delete(std::move(pods), surplus))
            out.push_back(std::move(pod));
    }
    return out;
}

Pods too_many(const JobView& view, const JobTally& tally, std::size_t wanted) {
    Pods out = useless(view, tally);
    std::set<PodPtr> gone(out.begin(), out.end());
    if (tally.active.size() > wanted + out.size()) {
        Pods others;
        for (const auto& pod : tally.active)
            if (gone.count(pod) == 0) others.push_back(pod);
        const std::size_t surplus = others.size() - wanted;
        for (auto& pod : job_pods_to_delete(std::move(others), surplus))
            out.push_back(std::move(pod));
    }
    if (out.size() > kBurst) out.resize(kBurst);
    return out;
}

// The lowest indexes that nobody works on, and whose time has come; for the others, when it does.
void choose_indexes(const JobView& view, const JobTally& tally, std::size_t count, JobStep* step) {
    const Job& job = *view.job;
    base::IndexSet taken = tally.succeeded_indexes;
    taken.insert(tally.failed_indexes);
    for (const auto& pod : view.pods) {
        const bool ending = api::is_deleting(*pod) && !api::is_terminal(*pod);
        if (is_active(*pod) || (ending && replaces_ended_only(job)))
            if (const auto index = completion_index(job, *pod)) taken.insert(*index);
    }
    std::int64_t index = taken.next_missing(0);
    for (; step->indexes.size() < count && index < job.spec().completions();
         index = taken.next_missing(index + 1)) {
        if (const auto kept = tally.kept.find(index); kept != tally.kept.end()) {
            const Pod& last = *kept->second;
            const int failures =
                failures_before(last) + failures_before(last, kIgnoredFailures) + 1;
            const WallTime at = retry_time({failures, end_of_pod(last)});
            if (at > view.now) {
                step->again = std::min(step->again.value_or(at), at);
                continue;
            }
        }
        step->indexes.push_back(index);
    }
    step->create = static_cast<int>(step->indexes.size());
}

void choose_new(const JobView& view, const JobTally& tally, const JobFailures& failures,
                std::size_t wanted, JobStep* step) {
    std::size_t there = tally.active.size();
    if (replaces_ended_only(*view.job)) there += static_cast<std::size_t>(tally.terminating);
    if (there >= wanted) return;
    const std::size_t count = std::min<std::size_t>(wanted - there, kBurst);
    if (!view.job->spec().has_backofflimitperindex())
        if (const WallTime at = retry_time(failures); at > view.now) {
            step->again = std::min(step->again.value_or(at), at);
            return;
        }
    if (is_indexed(*view.job))
        choose_indexes(view, tally, count, step);
    else
        step->create = static_cast<int>(count);
}

}  // namespace

JobTally tally_of(const JobView& view) {
    const Job& job = *view.job;
    const bool indexed = is_indexed(job);
    JobTally out;
    const auto& uncounted = job.status().uncountedterminatedpods();
    const std::set<std::string_view> named_succeeded(uncounted.succeeded().begin(),
                                                     uncounted.succeeded().end());
    const std::set<std::string_view> named_failed(uncounted.failed().begin(),
                                                  uncounted.failed().end());
    out.succeeded = job.status().succeeded() + uncounted.succeeded_size();
    out.failed = job.status().failed() + uncounted.failed_size();
    if (indexed) {
        out.succeeded_indexes =
            base::IndexSet::parse(job.status().completedindexes()).value_or(base::IndexSet());
        out.failed_indexes =
            base::IndexSet::parse(job.status().failedindexes()).value_or(base::IndexSet());
        out.succeeded_indexes.cut(job.spec().completions());
        out.failed_indexes.cut(job.spec().completions());
    }
    std::set<std::int64_t> active_indexes;
    for (const auto& pod : view.pods) {
        const auto index = indexed ? completion_index(job, *pod) : std::nullopt;
        if (is_active(*pod)) {
            out.active.push_back(pod);
            if (is_ready(*pod)) ++out.ready;
            if (index) active_indexes.insert(*index);
        } else if (!api::is_terminal(*pod)) {
            ++out.terminating;
        }
        if (!view.holds(*pod) || (indexed && !index)) continue;
        const std::string& uid = pod->metadata().uid();
        if (has_succeeded(*pod)) {
            if (index) out.succeeded_indexes.insert(*index);
            if (named_succeeded.count(uid) == 0) out.new_succeeded.push_back(pod);
        } else if (has_failed(job, *pod) && !is_stopped_with_job(job, *pod)) {
            if (job.spec().has_backofflimitperindex()) {
                if (fails_its_index(job, *pod)) out.failed_indexes.insert(*index);
                auto& kept = out.kept[*index];
                const auto age = [](const Pod& p) {
                    return failures_before(p) + failures_before(p, kIgnoredFailures);
                };
                if (kept == nullptr || age(*kept) <= age(*pod)) kept = pod;
            }
            if (named_failed.count(uid) != 0) continue;
            const bool counts = counts_as_failure(job, *pod);
            const auto* target = pod_condition(*pod, "DisruptionTarget");
            const bool is_disrupted = !counts && target != nullptr && target->status() == "True";
            (is_disrupted ? out.new_disrupted : out.new_failed).push_back(pod);
            if (counts) ++out.failed;
        }
    }
    // Nobody waits for the failures of an index that is done, or that has its next pod.
    std::erase_if(out.kept, [&](const auto& entry) {
        return active_indexes.count(entry.first) != 0 ||
               out.succeeded_indexes.contains(entry.first) ||
               out.failed_indexes.contains(entry.first);
    });
    if (indexed)
        out.succeeded = out.succeeded_indexes.size();
    else
        out.succeeded += static_cast<std::int64_t>(out.new_succeeded.size());
    return out;
}

JobFailures failures_after(JobFailures before, const JobTally& tally) {
    WallTime success{};
    for (const auto& pod : tally.new_succeeded)
        success = std::max(success, end_of_pod(*pod));
    JobFailures out =
        success >= before.last && !tally.new_succeeded.empty() ? JobFailures() : before;
    for (const auto& pod : tally.new_failed) {
        const WallTime at = end_of_pod(*pod);
        if (!tally.new_succeeded.empty() && at <= success) continue;
        ++out.count;
        out.last = std::max(out.last, at);
    }
    // Unlike upstream, a drain does not double the backoff for each pod. The shortest one still
    // applies, so that a pod that is evicted whenever it starts causes no hot loop.
    for (const auto& pod : tally.new_disrupted) {
        out.count = std::max(out.count, 1);
        out.last = std::max(out.last, end_of_pod(*pod));
    }
    return out;
}

WallTime retry_time(const JobFailures& failures) {
    if (failures.count == 0) return {};
    constexpr int kMostDoublings = 6;
    const auto wait = kFirstBackoff * (1 << std::min(failures.count - 1, kMostDoublings));
    return failures.last + std::min<std::chrono::seconds>(wait, kMaxBackoff);
}

JobStep next_step(const JobView& view, const JobTally& tally, const JobFailures& failures) {
    JobStep out;
    out.end = early_end(view, tally);
    if (out.end) {
        out.remove = tally.active;
        return out;
    }
    out.again = deadline(view);
    if (is_complete(*view.job, tally)) {
        out.end = JobEnd{true, "CompletionsReached", "Reached expected number of succeeded pods"};
        return out;
    }
    if (api::is_deleting(*view.job)) return out;
    const std::size_t wanted = wanted_pods(*view.job, tally);
    out.remove = too_many(view, tally, wanted);
    if (out.remove.empty()) choose_new(view, tally, failures, wanted, &out);
    return out;
}

}  // namespace controllers
