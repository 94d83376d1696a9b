#include "controllers/workloads/job.h"

#include <algorithm>
#include <unordered_map>

#include "api/proto/core_v1_config.pb.h"
#include "api/status.h"
#include "api/util.h"
#include "base/clock.h"
#include "base/planted_cluster.h"
#include "api/client/batch.h"
#include "api/client/write_barrier.h"
#include "controllers/patches.h"
#include "controllers/workloads/job_metrics.h"
#include "controllers/workloads/job_status.h"
#include "controllers/workloads/owned_pods.h"

namespace controllers {
namespace {

using api::batch::Job;
using api::core::Pod;
using JobPtr = api::Ptr<Job>;
using Uids = std::unordered_set<std::string>;
constexpr int kWorkers = 8;

OwnedPodsOptions rules() {
    OwnedPodsOptions out;
    out.finalizer = kJobTracking;
    return out;
}

// Those of `let_go` that still look held among `pods`.
Uids looking_held(const Uids& let_go, const Pods& pods) {
    Uids out;
    for (const auto& pod : pods)
        if (let_go.contains(pod->metadata().uid()) && api::has_finalizer(*pod, kJobTracking))
            out.insert(pod->metadata().uid());
    return out;
}

class Jobs final : public api::Controller {
  public:
    Jobs(base::Loop& loop, std::shared_ptr<api::Client> client, api::Informers& informers,
         api::EventRecorder& events)
        : Controller("job-controller", loop, kWorkers),
          client_(client),
          jobs_(informers.of<Job>()),
          namespaces_(informers.optional(api::resource_of<api::core::Namespace>())),
          events_(events),
          owned_(api::resource_of<Job>(), std::move(client), informers, events, queue(), rules()) {
        jobs_.on_change([this](const auto& before, const auto& now) {
            base::Result<api::LabelSelector> selector = base::cancelled("none");
            // One that has ended adopts nothing.
            if (now != nullptr && looks_after(api::as<Job>(*now)))
                selector = api::LabelSelector::from(api::as<Job>(*now).spec().selector());
            owned_.on_owner(before, now, selector);
            if (now == nullptr) failures_.erase(api::meta_of(*before).uid());
        });
        namespaces_.on_change([this](const auto&, const auto& now) {
            if (now == nullptr || !api::is_deleting(*now)) return;
            for (const auto& job : jobs_.in_namespace(api::key_of(*now)))
                queue().add(api::key_of(*job));
        });
    }

  private:
    static bool looks_after(const Job& job) {
        return !is_finished(job) && !is_managed_elsewhere(job);
    }

    base::Task<void> reconcile(std::string key) override;
    // Carries out the step. What of it did not work takes back the end that it would have made.
    struct Acted {
        Pods removed;
        int made = 0;
        base::Status status;
    };
    base::Awaitable<Acted> act(std::string key, JobView view, JobTally tally, JobStep step);
    base::Task<void> report(std::string key, JobView view, JobTally tally, JobFailures failures,
                            Acted acted, std::optional<JobEnd> end, bool managed);
    base::Task<JobPtr> write(JobPtr job, api::batch::JobStatus status);
    base::Task<void> let_go(std::string key, Pods pods);
    base::Task<void> let_one_go(Uids* known, PodPtr pod);
    void tell_end(const Job& job, const JobEnd& end);

    std::shared_ptr<api::Client> client_;
    api::Informer& jobs_;
    api::Informer& namespaces_;
    api::EventRecorder& events_;
    OwnedPods owned_;
    JobMetrics metrics_;
    std::unordered_map<std::string, JobFailures> failures_;  // by the job's uid
    // By the job's key: pods whose finalizer was taken away. Only reconcile() forgets one, when its
    // own list of pods shows that. Forgotten on the informer's word, it could be counted twice.
    std::unordered_map<std::string, Uids> let_go_;
};

base::Task<void> Jobs::reconcile(std::string key) {
    const auto job = jobs_.get_as<Job>(key);
    if (job == nullptr) {
        owned_.forget(key);
        let_go_.erase(key);
        co_return base::Status();
    }
    if (!looks_after(*job)) {
        failures_.erase(job->metadata().uid());
        let_go_.erase(key);
        co_return base::Status();
    }
    const std::string& mode = job->spec().completionmode();
    if (!mode.empty() && mode != "NonIndexed" && mode != "Indexed") {
        events_.warning(*job, "UnknownCompletionMode",
                        "Skipped Job sync because completion mode is unknown");
        co_return base::Status();
    }
    const auto began = base::steady_now();
    CO_TRY(auto selector, api::LabelSelector::from(job->spec().selector()));
    CO_TRY(Pods pods, co_await owned_.claim(job, std::move(selector)));
    Uids& released = let_go_[key];
    released = looking_held(released, pods);
    if (PLANTED("job-forgets-counted")) released.clear();
    JobView view{job, std::move(pods), &released, api::wall_now()};
    JobTally tally = tally_of(view);
    const auto known = failures_.find(job->metadata().uid());
    const JobFailures failures =
        failures_after(known == failures_.end() ? JobFailures() : known->second, tally);
    JobStep step = next_step(view, tally, failures);
    // No replacement can be created, and the namespace deletes the Job only after its pods.
    if (const auto ns = namespaces_.get(job->metadata().namespace_()); ns && api::is_deleting(*ns))
        tally.kept.clear();
    if (step.again) {
        const auto wait = std::chrono::ceil<base::Millis>(*step.again - view.now);
        queue().add_after(key, std::max(wait, base::Millis(1000)));
    }
    Acted acted = co_await act(key, view, tally, step);
    const base::Status done = acted.status;
    if (!done || acted.removed.size() != step.remove.size()) step.end.reset();
    const bool managed = !step.end && !api::is_deleting(*job);
    using Action = JobMetrics::Action;
    const Action action = !managed               ? Action::kReconciling
                          : !step.remove.empty() ? Action::kPodsDeleted
                          : step.create > 0      ? Action::kPodsCreated
                                                 : Action::kTracking;
    const auto reported = co_await report(key, std::move(view), std::move(tally), failures,
                                          std::move(acted), std::move(step.end), managed);
    metrics_.synced(*job, action, reported && done, base::steady_now() - began);
    co_return reported ? done : reported;
}

base::Awaitable<Jobs::Acted> Jobs::act(std::string key, JobView view, JobTally tally,
                                       JobStep step) {
    Acted out;
    if (!step.remove.empty()) {
        // What is suspended or too many has not failed.
        if (!step.end) out.status = co_await let_go(key, step.remove);
        if (!out.status) co_return out;
        const auto done = co_await owned_.remove(key, view.job, step.remove);
        out.status = done.status;
        if (done.status) out.removed = step.remove;
    }
    if (step.create == 0) co_return out;
    OwnedPods::Make make = [&](int i) {
        if (step.indexes.empty()) return job_pod(*view.job, std::nullopt, nullptr);
        const std::int64_t index = step.indexes[static_cast<std::size_t>(i)];
        const auto last = tally.kept.find(index);
        return job_pod(*view.job, index, last == tally.kept.end() ? nullptr : last->second.get());
    };
    const auto done = co_await owned_.create(key, view.job, step.create, std::move(make));
    out.made = done.count;
    out.status = done.status;
    if (done.status && step.create == OwnedPods::kBurst) queue().add(key);
    co_return out;
}

base::Task<void> Jobs::report(std::string key, JobView view, JobTally tally, JobFailures failures,
                              Acted acted, std::optional<JobEnd> end, bool managed) {
    const std::string uid = view.job->metadata().uid();
    auto status = view.job->status();
    set_job_counts(view, tally, acted.removed, acted.made, &status);
    const std::string turned =
        managed ? say_suspended(*view.job, view.now, &status) : std::string();
    settle_counted(view, &status);
    const JobCount count = count_ended(view, tally, end, &status);
    CO_TRY(view.job, co_await write(view.job, status));
    if (failures.count > 0)
        failures_[uid] = failures;
    else
        failures_.erase(uid);
    if (!turned.empty())
        events_.normal(*view.job, turned, turned == "Resumed" ? "Job resumed" : "Job suspended");
    const auto gone = co_await let_go(key, count.let_go);
    status = view.job->status();
    settle_counted(view, &status);
    const bool ended = end && declare_end(*end, count, api::wall_now(), &status);
    CO_TRY(view.job, co_await write(view.job, std::move(status)));
    if (ended) tell_end(*view.job, *end);
    if (count.more && gone) queue().add(key);
    co_return gone;
}

// Answers the job as it is then. Nothing is written that says nothing new.
base::Task<JobPtr> Jobs::write(JobPtr job, api::batch::JobStatus status) {
    if (api::equivalent(status, job->status())) co_return job;
    auto next = api::copy(*job);
    *next->mutable_status() = std::move(status);
    CO_TRY(auto written, co_await client_->update_status<Job>(std::move(next)));
    jobs_.barrier().wrote(queue(), api::key_of(*written), *written);
    metrics_.status_written(*job, *written);
    co_return written;
}

base::Task<void> Jobs::let_go(std::string key, Pods pods) {
    base::Status out;
    for (std::size_t at = 0; at < pods.size();) {
        std::vector<base::Task<void>> batch;
        for (const auto end = std::min(at + api::kWritesAtOnce, pods.size()); at < end; ++at)
            batch.push_back(let_one_go(&let_go_[key], pods[at]));
        const auto results = co_await api::run_all(std::move(batch));
        for (const auto& result : results)
            if (!result && out) out = result;
    }
    co_return out;
}

base::Task<void> Jobs::let_one_go(Uids* known, PodPtr pod) {
    const std::string uid = pod->metadata().uid();
    if (!api::has_finalizer(*pod, kJobTracking) || !known->insert(uid).second)
        co_return base::Status();
    const auto next = without_finalizer(*pod, kJobTracking);
    const auto written =
        co_await patch_owners_and_finalizers(client_, api::resource_of<Pod>(), *next);
    if (written) co_return base::Status();
    known->erase(uid);
    if (api::is_not_found(written.error())) co_return base::Status();
    co_return written.error();
}

void Jobs::tell_end(const Job& job, const JobEnd& end) {
    metrics_.finished(job, end);
    if (!end.success) return events_.warning(job, end.reason, end.message);
    if (job.spec().has_completions() && job.status().succeeded() > job.spec().completions())
        events_.warning(job, "TooManySucceededPods",
                        "Too many succeeded pods running after completion count reached");
    events_.normal(job, "Completed", "Job completed");
}

}  // namespace

std::unique_ptr<api::Controller> make_job(base::Loop& loop, std::shared_ptr<api::Client> client,
                                          api::Informers& informers, api::EventRecorder& events) {
    return std::make_unique<Jobs>(loop, std::move(client), informers, events);
}

}  // namespace controllers
