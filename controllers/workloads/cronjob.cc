#include "controllers/workloads/cronjob.h"

#include <fmt/chrono.h>

#include <algorithm>

#include "api/status.h"
#include "api/util.h"
#include "base/later.h"
#include "base/metrics.h"
#include "api/client/write_barrier.h"
#include "controllers/uncached.h"
#include "controllers/workloads/cron_plan.h"
#include "controllers/workloads/job_status.h"

namespace controllers {
namespace {

using api::batch::CronJob;
using api::batch::CronJobStatus;
using api::batch::Job;
using CronPtr = api::Ptr<CronJob>;
using Jobs = std::vector<JobPtr>;

// Many start at the same minute.
constexpr int kWorkers = 32;
// Past the start, so that a timer that is early by a little finds it due.
constexpr base::Millis kPastStart{100};

base::Result<api::CronSchedule> schedule_of(const CronJob& cron) {
    return api::CronSchedule::parse(cron.spec().schedule(), cron.spec().timezone());
}

// "Complete" or "Failed"; "" while it runs.
std::string outcome(const Job& job) {
    for (const auto& c : job.status().conditions())
        if ((c.type() == "Complete" || c.type() == "Failed") && c.status() == "True")
            return c.type();
    return {};
}

template <class Active>
auto find_active(Active& active, const std::string& uid) {
    return std::find_if(active.begin(), active.end(),
                        [&](const auto& reference) { return reference.uid() == uid; });
}

void add_active(const Job& job, CronJobStatus* status) {
    auto* reference = status->add_active();
    reference->set_kind("Job");
    reference->set_apiversion("batch/v1");
    reference->set_namespace_(job.metadata().namespace_());
    reference->set_name(job.metadata().name());
    reference->set_uid(job.metadata().uid());
    reference->set_resourceversion(job.metadata().resourceversion());
}

class CronJobs final : public api::Controller {
  public:
    CronJobs(base::Loop& loop, std::shared_ptr<api::Client> client, api::Informers& informers,
             api::EventRecorder& events)
        : Controller("cronjob-controller", loop, kWorkers),
          client_(std::move(client)),
          crons_(informers.of<CronJob>()),
          jobs_(informers.of<Job>()),
          events_(events) {
        jobs_.index_by_controller();
        watch_owned(jobs_, "CronJob");
        crons_.on_change([this](const auto& before, const auto& now) { on_cron(before, now); });
    }

  private:
    void on_cron(const api::ObjectPtr& before, const api::ObjectPtr& now);
    void look_at(const std::string& key, std::optional<WallTime> time);

    base::Task<void> reconcile(std::string key) override;
    // Each answers the status as it is then.
    base::Task<CronJobStatus> take_stock(CronPtr cron, Jobs jobs);
    base::Task<CronJobStatus> start_due(CronPtr cron, CronJobStatus status);
    base::Task<CronJobStatus> start_job(CronPtr cron, CronJobStatus status, WallTime due);
    base::Task<CronJobStatus> replace_active(CronPtr cron, CronJobStatus status);
    base::Task<JobPtr> create(CronPtr cron, std::shared_ptr<Job> job);
    base::Task<void> remove(CronPtr cron, std::string name);

    std::shared_ptr<api::Client> client_;
    api::Informer& crons_;
    api::Informer& jobs_;
    api::EventRecorder& events_;
};

void CronJobs::on_cron(const api::ObjectPtr& before, const api::ObjectPtr& now) {
    const std::string key = api::key_of(now != nullptr ? *now : *before);
    if (before == nullptr || now == nullptr) return queue().add(key);
    const auto& was = api::as<CronJob>(*before).spec();
    const auto& is = api::as<CronJob>(*now).spec();
    if (was.schedule() == is.schedule() && was.timezone() == is.timezone()) {
        if (!api::same(was, is) || api::is_deleting(*now)) queue().add(key);
        return;
    }
    // Another schedule: what it would have started before now does not matter.
    const auto schedule = schedule_of(api::as<CronJob>(*now));
    if (schedule) return look_at(key, schedule->next(api::wall_now()));
    events_.warning(*now, "UnParseableCronJobSchedule",
                    "unparseable schedule for cronjob: " + is.schedule());
}

void CronJobs::look_at(const std::string& key, std::optional<WallTime> time) {
    if (!time) return;
    const auto wait = std::chrono::ceil<base::Millis>(*time - api::wall_now());
    queue().add_after(key, std::max(wait, base::Millis(0)) + kPastStart);
}

base::Task<void> CronJobs::reconcile(std::string key) {
    const auto cron = crons_.get_as<CronJob>(key);
    if (cron == nullptr) {
        co_return base::Status();
    }
    const Jobs jobs = api::Informer::all_as<Job>(controlled_by(jobs_, *cron));
    for (const auto& job : outdated_jobs(*cron, jobs))
        CO_TRY_VOID(co_await remove(cron, job->metadata().name()));
    CO_TRY(CronJobStatus status, co_await take_stock(cron, jobs));
    base::Status started;
    if (!api::is_deleting(*cron) && !cron->spec().suspend()) {
        auto after = co_await start_due(cron, status);
        if (after)
            status = std::move(*after);
        else
            started = after.error();
    }
    auto next = api::copy(*cron);
    *next->mutable_status() = std::move(status);
    if (!api::equivalent(next->status(), cron->status())) {
        CO_TRY(auto written, co_await client_->update_status<CronJob>(std::move(next)));
        crons_.barrier().wrote(queue(), key, *written);
    }
    co_return started;
}

base::Task<CronJobStatus> CronJobs::take_stock(CronPtr cron, Jobs jobs) {
    CronJobStatus status = cron->status();
    auto* active = status.mutable_active();
    for (const auto& job : jobs) {
        const std::string end = outcome(*job);
        const auto listed = find_active(*active, job->metadata().uid());
        if (end == "Complete" && job->status().has_completiontime()) {
            const auto& at = job->status().completiontime();
            if (!status.has_lastsuccessfultime() ||
                status.lastsuccessfultime().seconds() < at.seconds())
                *status.mutable_lastsuccessfultime() = at;
        }
        if (end.empty() && listed == active->end()) {
            events_.warning(*cron, "UnexpectedJob",
                            "Saw a job that the controller did not create or forgot: " +
                                job->metadata().name());
        } else if (!end.empty() && listed != active->end()) {
            active->erase(listed);
            events_.normal(*cron, "SawCompletedJob",
                           "Saw completed job: " + job->metadata().name() + ", condition: " + end);
        }
    }
    // The cache may not have all of them yet.
    for (const auto& reference : cron->status().active()) {
        if (std::any_of(jobs.begin(), jobs.end(),
                        [&](const auto& job) { return job->metadata().uid() == reference.uid(); }))
            continue;
        recheck_uncached(queue(), api::key_of(*cron));
        const auto job = co_await client_->get<Job>(reference.namespace_(), reference.name());
        if (!job && !api::is_not_found(job.error())) co_return job.error();
        if (job && (*job)->metadata().uid() == reference.uid()) continue;
        const auto gone = find_active(*active, reference.uid());
        if (gone != active->end()) active->erase(gone);
        events_.normal(*cron, "MissingJob", "Active job went missing: " + reference.name());
    }
    co_return status;
}

base::Task<CronJobStatus> CronJobs::start_due(CronPtr cron, CronJobStatus status) {
    const auto& spec = cron->spec();
    const auto schedule = schedule_of(*cron);
    if (!schedule) {
        const bool zone = !spec.timezone().empty() && !base::TimeZone::load(spec.timezone());
        if (zone)
            events_.warning(*cron, "UnknownTimeZone",
                            fmt::format("invalid timeZone: \"{}\": {}", spec.timezone(),
                                        schedule.error().message));
        else
            events_.warning(*cron, "UnparseableSchedule",
                            fmt::format("unparseable schedule: \"{}\" : {}", spec.schedule(),
                                        schedule.error().message));
        co_return status;
    }
    const std::string key = api::key_of(*cron);
    const auto now = api::wall_now();
    if (has_future_schedule_time(*cron, now)) {
        events_.warning(*cron, "FutureScheduleTime",
                        "The last schedule time is in the future, so the clock was probably wrong. "
                        "Scheduling continues from the current time");
        *status.mutable_lastscheduletime() = api::to_time(now);
        look_at(key, schedule->next(now));
        co_return status;
    }
    const CronStart due = cron_start(*cron, *schedule, now);
    look_at(key, due.next);
    if (const auto change = due.next ? clock_change(*cron, now, *due.next) : std::nullopt) {
        if (!change->warning.empty()) events_.warning(*cron, "DaylightSavingTime", change->warning);
        // Events expire, so the warning is repeated when it applies.
        if (change->at > now) look_at(key, change->at);
    }
    if (!due.next && !due.due)
        events_.warning(
            *cron, "InvalidSchedule",
            fmt::format("invalid schedule: {} : it never matches a date", spec.schedule()));
    if (due.many_missed)
        events_.warning(*cron, "TooManyMissedTimes",
                        "too many missed start times. Set or decrease "
                        ".spec.startingDeadlineSeconds or check clock skew");
    if (!due.due) co_return status;
    if (spec.has_startingdeadlineseconds() &&
        base::later(*due.due, std::chrono::seconds(spec.startingdeadlineseconds())) < now) {
        events_.warning(
            *cron, "MissSchedule",
            fmt::format("Missed scheduled time to start a job: {:%a, %d %b %Y %H:%M:%S} "
                        "+0000",
                        std::chrono::floor<std::chrono::seconds>(*due.due)));
        co_return status;
    }
    if (status.has_lastscheduletime() && api::from_time(status.lastscheduletime()) == *due.due)
        co_return status;
    if (spec.concurrencypolicy() == "Forbid" && !status.active().empty()) {
        events_.normal(*cron, "JobAlreadyActive",
                       "Not starting job because prior execution is running and concurrency "
                       "policy is Forbid");
        co_return status;
    }
    co_return co_await start_job(cron, std::move(status), *due.due);
}

base::Task<CronJobStatus> CronJobs::start_job(CronPtr cron, CronJobStatus status, WallTime due) {
    if (api::CronSchedule::names_zone(cron->spec().schedule()))
        events_.warning(*cron, "UnsupportedSchedule",
                        fmt::format("CRON_TZ or TZ used in schedule \"{}\" is not officially "
                                    "supported, see https://kubernetes.io/docs/concepts/workloads/"
                                    "controllers/cron-jobs/ for more details",
                                    cron->spec().schedule()));
    auto wanted = job_of_start(*cron, due);
    const std::string name = wanted->metadata().name();
    const auto& active = status.active();
    if (std::any_of(active.begin(), active.end(),
                    [&](const auto& reference) { return reference.name() == name; }))
        co_return status;
    if (cron->spec().concurrencypolicy() == "Replace") {
        CO_TRY(status, co_await replace_active(cron, std::move(status)));
    }
    CO_TRY(const JobPtr job, co_await create(cron, std::move(wanted)));
    if (job == nullptr) co_return status;
    base::component_metrics()
        .histogram("cronjob_controller_job_creation_skew_duration_seconds",
                   "Time from when a CronJob is due until its Job is created, in seconds.",
                   base::exponential_bounds(1, 2, 10))
        .observe(api::from_time(job->metadata().creationtimestamp()) - due);
    if (outcome(*job).empty()) add_active(*job, &status);
    *status.mutable_lastscheduletime() = api::to_time(due);
    co_return status;
}

base::Task<CronJobStatus> CronJobs::replace_active(CronPtr cron, CronJobStatus status) {
    while (!status.active().empty()) {
        CO_TRY_VOID(co_await remove(cron, status.active(0).name()));
        status.mutable_active()->erase(status.mutable_active()->begin());
    }
    co_return status;
}

// Null when there is such a job that is none of ours.
base::Task<JobPtr> CronJobs::create(CronPtr cron, std::shared_ptr<Job> job) {
    const std::string ns = job->metadata().namespace_();
    const std::string name = job->metadata().name();
    const auto made = co_await client_->create<Job>(std::move(job));
    if (made) {
        events_.normal(*cron, "SuccessfulCreate", "Created job " + name);
        co_return *made;
    }
    if (!api::is_already_exists(made.error())) {
        if (!is_ending_namespace(made.error()))
            events_.warning(*cron, "FailedCreate", "Error creating job: " + made.error().message);
        co_return made.error();
    }
    // Made by one who could not write the status any more.
    CO_TRY(const JobPtr there, co_await client_->get<Job>(ns, name));
    co_return api::is_controlled_by(*there, cron->metadata().uid()) ? there : nullptr;
}

base::Task<void> CronJobs::remove(CronPtr cron, std::string name) {
    api::DeleteOptions options;
    options.propagation_policy = "Background";
    const std::string ns = cron->metadata().namespace_();
    const auto removed = co_await client_->remove<Job>(ns, name, std::move(options));
    if (removed) {
        events_.normal(*cron, "SuccessfulDelete", "Deleted job " + name);
        co_return base::Status();
    }
    if (api::is_not_found(removed.error())) co_return base::Status();
    events_.warning(*cron, "FailedDelete", "Deleted job: " + removed.error().message);
    co_return removed.error();
}

}  // namespace

std::unique_ptr<api::Controller> make_cronjob(base::Loop& loop, std::shared_ptr<api::Client> client,
                                              api::Informers& informers,
                                              api::EventRecorder& events) {
    return std::make_unique<CronJobs>(loop, std::move(client), informers, events);
}

}  // namespace controllers
