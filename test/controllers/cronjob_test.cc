// CronJobs: what is decided, by tables, and their controller against the real API.

#include "controllers/workloads/cronjob.h"

#include "api/codec/json.h"
#include "api/codec/yaml.h"
#include "controllers/workloads/cron_plan.h"
#include "controllers/workloads/job.h"
#include "test/controllers/live_cluster.h"

namespace {

using api::batch::CronJob;
using api::batch::Job;

template <class T>
std::shared_ptr<T> parse(const std::string& yaml) {
    auto out = std::make_shared<T>();
    const auto value = api::parse_yaml(yaml);
    EXPECT_TRUE(value && api::from_value(*value, out.get())) << yaml;
    return out;
}

controllers::WallTime at(int hour, int minute, int second = 0) {
    using namespace std::chrono;
    return sys_days(year(2026) / 12 / 21) + hours(hour) + minutes(minute) + seconds(second);
}

TEST(CronPlan, FindsWhatIsDue) {
    struct Case {
        const char* schedule;
        const char* more;  // of the spec
        const char* last;  // of the same day; "": never, made at midnight
        std::optional<controllers::WallTime> due;
        controllers::WallTime next;
        bool many_missed = false;
    };
    const auto now = at(10, 17, 30);
    const Case cases[] = {
        {"0 * * * *", "", "10:00:00", std::nullopt, at(11, 0)},
        {"0 * * * *", "", "09:00:00", at(10, 0), at(11, 0)},
        {"0 * * * *", "", "", at(10, 0), at(11, 0)},
        {"* * * * *", "", "10:17:00", std::nullopt, at(10, 18)},
        {"* * * * *", "", "08:00:00", at(10, 17), at(10, 18), true},
        // Only what the deadline lets start still: nothing else was missed.
        {"* * * * *", "startingDeadlineSeconds: 100", "08:00:00", at(10, 17), at(10, 18)},
        {"0 * * * *", "startingDeadlineSeconds: 100", "08:00:00", std::nullopt, at(11, 0)},
        {"0 * * * *", "startingDeadlineSeconds: 9223372036854775807", "09:00:00", at(10, 0),
         at(11, 0)},
        {"@every 2562047h", "", "10:02:00", std::nullopt, controllers::WallTime::max()},
        {"0 12 * * *", "timeZone: Europe/Berlin", "", std::nullopt, at(11, 0)},
        {"@every 10m", "", "10:02:00", at(10, 12), at(10, 22)},
    };
    for (const auto& c : cases) {
        const std::string last =
            *c.last == '\0' ? "" : "lastScheduleTime: '2026-12-21T" + std::string(c.last) + "Z'";
        const auto cron = parse<CronJob>(
            "{metadata: {creationTimestamp: '2026-12-21T00:00:00Z'}, spec: {schedule: '" +
            std::string(c.schedule) + "', " + c.more + "}, status: {" + last + "}}");
        const auto schedule =
            api::CronSchedule::parse(cron->spec().schedule(), cron->spec().timezone());
        const auto start = controllers::cron_start(*cron, *schedule, now);
        EXPECT_EQ(start.due, c.due) << c.schedule << " " << c.more << " " << c.last;
        EXPECT_EQ(start.next, c.next) << c.schedule << " " << c.more << " " << c.last;
        EXPECT_EQ(start.many_missed, c.many_missed) << c.schedule << " " << c.last;
    }
    const auto never = parse<CronJob>("{spec: {schedule: '0 0 31 2 *'}}");
    const auto start =
        controllers::cron_start(*never, *api::CronSchedule::parse("0 0 31 2 *", ""), now);
    EXPECT_FALSE(start.due || start.next);
}

TEST(CronPlan, WarnsOfAStartThatAClockChangeSkipsOrRepeats) {
    using namespace std::chrono;
    const auto warning = [](const std::string& schedule, controllers::WallTime now) {
        const auto cron =
            parse<CronJob>("{spec: {timeZone: Europe/Berlin, schedule: '" + schedule + "'}}");
        const auto next = api::CronSchedule::parse(schedule, "Europe/Berlin")->next(now);
        const auto change = controllers::clock_change(*cron, now, *next);
        return change ? change->warning.substr(0, change->warning.find(" because")) : "no change";
    };
    const auto spring = sys_days(year(2027) / 3 / 28) + minutes(31);
    const auto autumn = sys_days(year(2026) / 10 / 25) + minutes(31);
    EXPECT_EQ(warning("30 2 * * *", spring), "The start at 2027-03-28 02:30 is skipped");
    EXPECT_EQ(warning("30 2 * * *", autumn), "The start at 2026-10-25 02:30 happens twice");
    EXPECT_EQ(warning("30 4 * * *", spring), "");
    EXPECT_EQ(warning("30 * * * *", autumn), "");
    EXPECT_EQ(warning("30 2 * * *", at(10, 0)), "no change");
}

TEST(CronPlan, AStartAlwaysHasTheSameJob) {
    const auto cron = parse<CronJob>(
        "{metadata: {name: c, namespace: ns, uid: u}, spec: {timeZone: America/New_York, "
        "jobTemplate: {metadata: {name: x, labels: {a: b}}, spec: {backoffLimit: 3}}}}");
    const auto job = controllers::job_of_start(*cron, at(10, 17));
    EXPECT_EQ(job->metadata().name(), "c-29964137");
    EXPECT_EQ(api::annotation(*job, "batch.kubernetes.io/cronjob-scheduled-timestamp"),
              "2026-12-21T05:17:00-05:00");
    EXPECT_EQ(api::label(*job, "a"), "b");
    EXPECT_EQ(job->spec().backofflimit(), 3);
    EXPECT_TRUE(api::is_controlled_by(*job, "u"));
}

TEST(CronPlan, KeepsTheNewestOfEachOutcome) {
    std::vector<controllers::JobPtr> jobs;
    const auto job = [&](const std::string& name, const std::string& end, int hour) {
        jobs.push_back(parse<Job>("{metadata: {name: " + name +
                                  "}, status: {startTime: '2026-12-21T" + std::to_string(hour) +
                                  ":00:00Z', conditions: [{type: " + end + ", status: 'True'}]}}"));
    };
    job("a", "Complete", 12);
    job("b", "Complete", 10);
    job("c", "Failed", 10);
    job("d", "Complete", 11);
    job("e", "Suspended", 10);
    const auto names = [&](const std::string& limits) {
        std::string out;
        for (const auto& old :
             controllers::outdated_jobs(*parse<CronJob>("{spec: {" + limits + "}}"), jobs))
            out += old->metadata().name();
        return out;
    };
    EXPECT_EQ(names("successfulJobsHistoryLimit: 1, failedJobsHistoryLimit: 1"), "bd");
    EXPECT_EQ(names("successfulJobsHistoryLimit: 0, failedJobsHistoryLimit: 0"), "bdac");
    EXPECT_EQ(names(""), "");
}

class CronJobTest : public test::LiveCluster {
  protected:
    base::Awaitable<void> begin(const std::string& more) {
        std::vector<std::unique_ptr<api::Controller>> all;
        all.push_back(controllers::make_cronjob(loop_, client_, *informers_, *events_));
        all.push_back(controllers::make_job(loop_, client_, *informers_, *events_));
        co_await start(std::move(all));
        co_await create("{apiVersion: batch/v1, kind: CronJob, metadata: {name: c}, spec: " + spec +
                        more + ", jobTemplate: {spec: " + job + "}}}");
        EXPECT_TRUE(co_await test::eventually([this] { return c() != nullptr; }));
    }
    // A job that it did not make, but has.
    base::Awaitable<void> add_job(const std::string& name) {
        co_await create("{apiVersion: batch/v1, kind: Job, metadata: {name: " + name +
                        ", ownerReferences: [{apiVersion: batch/v1, kind: CronJob, name: c, "
                        "controller: true, uid: " +
                        c()->metadata().uid() + "}]}, spec: " + job + "}");
    }
    // As though its last start were some minutes ago.
    base::Awaitable<void> make_due() {
        co_await change<CronJob>(
            "default/c",
            [](CronJob* c) {
                *c->mutable_status()->mutable_lastscheduletime() =
                    api::to_time(api::wall_now() - std::chrono::minutes(5));
            },
            true);
        co_await change<CronJob>("default/c", [](CronJob* c) {
            c->mutable_spec()->set_startingdeadlineseconds(c->spec().startingdeadlineseconds() +
                                                           200);
        });
    }
    api::Ptr<CronJob> c() { return find<CronJob>("default/c"); }
    bool told(const std::string& reason) {
        for (const auto& text : events_of("c"))
            if (text.starts_with(reason + ":")) return true;
        return false;
    }
    std::string names() {
        std::string out;
        for (const auto& one : all<Job>())
            out += one->metadata().name().substr(0, 3) + " ";
        return out;
    }

    const std::string spec = "{schedule: '* * * * *'";
    const std::string job =
        "{template: {spec: {restartPolicy: Never, containers: [{name: main, image: a}]}}}";
};

TEST_F(CronJobTest, StartsAJobWhenItIsDue) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await begin("");
        run_pods([](api::core::Pod* pod) { make_ended(pod, 0); });
        co_await make_due();
        EXPECT_TRUE(co_await test::eventually([this] { return told("SawCompletedJob"); }));
        EXPECT_TRUE(told("SuccessfulCreate"));
        EXPECT_EQ(names(), "c-2 ");
        EXPECT_TRUE(co_await test::eventually([this] { return c()->status().active().empty(); }));
        EXPECT_TRUE(c()->status().has_lastsuccessfultime());
        EXPECT_EQ(c()->status().lastscheduletime().seconds() % 60, 0);
        co_await stop();
    });
}

TEST_F(CronJobTest, AScheduleTimeInTheFutureIsReset) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await begin("");
        const auto tomorrow = api::to_time(api::wall_now() + std::chrono::hours(24));
        std::function<void(CronJob*)> jump = [&](CronJob* c) {
            *c->mutable_status()->mutable_lastscheduletime() = tomorrow;
        };
        co_await change<CronJob>("default/c", jump, true);
        co_await change<CronJob>(
            "default/c", [](CronJob* c) { c->mutable_spec()->set_startingdeadlineseconds(100); });
        EXPECT_TRUE(co_await test::eventually([this] { return told("FutureScheduleTime"); }));
        auto reset = [this] {
            return api::from_time(c()->status().lastscheduletime()) <= api::wall_now();
        };
        EXPECT_TRUE(co_await test::eventually(reset));
        co_await stop();
    });
}

TEST_F(CronJobTest, KeepsTheLastOfThoseThatHaveEnded) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await begin(", successfulJobsHistoryLimit: 1");
        run_pods([](api::core::Pod* pod) { make_ended(pod, 0); });
        for (const char* name : {"old1", "old2", "old3"})
            co_await add_job(name);
        EXPECT_TRUE(co_await test::eventually([this] { return names() == "old "; })) << names();
        EXPECT_TRUE(told("UnexpectedJob"));
        co_await stop();
    });
}

TEST_F(CronJobTest, WaitsWhereOnlyOneMayRun) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await begin(", concurrencyPolicy: Forbid");
        run_pods(make_ready);
        co_await make_due();
        EXPECT_TRUE(co_await test::eventually([this] { return told("SuccessfulCreate"); }));
        co_await make_due();
        EXPECT_TRUE(co_await test::eventually([this] { return told("JobAlreadyActive"); }));
        EXPECT_EQ(all<Job>().size(), 1u);
        EXPECT_EQ(c()->status().active_size(), 1);
        co_await stop();
    });
}

TEST_F(CronJobTest, ReplacesWhatRuns) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await begin(", concurrencyPolicy: Replace");
        run_pods(make_ready);
        co_await add_job("old");
        EXPECT_TRUE(co_await test::eventually([this] { return names() == "old "; }));
        co_await change<CronJob>(
            "default/c",
            [this](CronJob* c) {
                auto* active = c->mutable_status()->add_active();
                active->set_namespace_("default");
                active->set_name("old");
                active->set_uid(find<Job>("default/old")->metadata().uid());
            },
            true);
        co_await make_due();
        EXPECT_TRUE(co_await test::eventually([this] { return names() == "c-2 "; })) << names();
        EXPECT_EQ(c()->status().active_size(), 1);
        co_await stop();
    });
}

}  // namespace
