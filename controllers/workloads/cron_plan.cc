#include "controllers/workloads/cron_plan.h"

#include <fmt/chrono.h>

#include <algorithm>
#include <tuple>

#include "api/codec/scalars.h"
#include "base/later.h"
#include "controllers/workloads/job_status.h"

namespace controllers {
namespace {

using api::batch::CronJob;
using api::batch::Job;

constexpr const char* kScheduledAt = "batch.kubernetes.io/cronjob-scheduled-timestamp";
constexpr int kManyMissed = 100;

// RFC 3339 with the offset that the zone has then.
std::string local_time(WallTime time, const std::string& zone_name) {
    const auto zone = base::TimeZone::load(zone_name).value_or(base::TimeZone());
    const auto offset = zone.at(time).offset.count();
    std::string out;
    const auto seconds = std::chrono::floor<std::chrono::seconds>(time).time_since_epoch().count();
    api::codec::append_rfc3339(&out, {seconds + offset, 0}, false);
    if (offset == 0) return out;
    const auto minutes = std::abs(offset) / 60;
    const auto two = [](long n) { return (n < 10 ? "0" : "") + std::to_string(n); };
    out.back() = offset < 0 ? '-' : '+';
    return out + two(minutes / 60) + ":" + two(minutes % 60);
}

WallTime last_start(const CronJob& cron) {
    const auto& time = cron.status().has_lastscheduletime() ? cron.status().lastscheduletime()
                                                            : cron.metadata().creationtimestamp();
    return base::later(WallTime(), std::chrono::seconds(time.seconds()));
}

}  // namespace

bool has_future_schedule_time(const CronJob& cron, WallTime now) {
    // Less may be skew between control-plane nodes.
    constexpr std::chrono::minutes kTolerated{5};
    return last_start(cron) > now + kTolerated;
}

std::optional<ClockChange> clock_change(const CronJob& cron, WallTime now, WallTime next) {
    using namespace std::chrono;
    const auto& spec = cron.spec();
    if (spec.timezone().empty()) return std::nullopt;
    const auto zone = base::TimeZone::load(spec.timezone());
    // In UTC it yields the readings of the local clock. "@every" does not parse, nor depend on it.
    const auto readings = base::Schedule::parse(spec.schedule(), base::Schedule::Dialect::kCronJob);
    if (!zone || !readings) return std::nullopt;
    const auto before = zone->at(now - hours(1));
    if (before.until > next) return std::nullopt;
    ClockChange out{before.until, ""};
    const seconds after = zone->at(out.at).offset;
    const auto first = readings->next(out.at + std::min(before.offset, after) - seconds(1));
    if (!first || *first >= out.at + std::max(before.offset, after)) return out;
    // An hourly schedule keeps its rhythm.
    const auto has = [&](WallTime reading) {
        return readings->next(reading - seconds(1)) == reading;
    };
    if (has(*first - hours(1)) && has(*first + hours(1))) return out;
    out.warning = fmt::format(
        "The start at {:%Y-%m-%d %H:%M} {} because the clocks change in {}. Use another time of "
        "day, or UTC",
        fmt::gmtime(system_clock::to_time_t(*first)),
        after > before.offset ? "is skipped" : "happens twice", spec.timezone());
    return out;
}

CronStart cron_start(const CronJob& cron, const api::CronSchedule& schedule, WallTime now) {
    WallTime since = last_start(cron);
    if (cron.spec().has_startingdeadlineseconds())
        since = std::max(
            since, base::later(now, -std::chrono::seconds(cron.spec().startingdeadlineseconds())));
    CronStart out;
    const auto first = schedule.next(since);
    if (!first || *first > now) {
        out.next = first;
        return out;
    }
    out.due = schedule.latest(*first, now);
    out.next = schedule.next(*out.due);
    if (const auto second = schedule.next(*first))
        out.many_missed = (now - *first) / (*second - *first) + 1 > kManyMissed;
    return out;
}

std::shared_ptr<Job> job_of_start(const CronJob& cron, WallTime start) {
    const auto& from = cron.spec().jobtemplate();
    auto job = std::make_shared<Job>();
    auto* m = job->mutable_metadata();
    m->set_namespace_(cron.metadata().namespace_());
    const auto minutes = std::chrono::floor<std::chrono::minutes>(start).time_since_epoch();
    m->set_name(cron.metadata().name() + "-" + std::to_string(minutes.count()));
    *m->mutable_labels() = from.metadata().labels();
    *m->mutable_annotations() = from.metadata().annotations();
    (*m->mutable_annotations())[kScheduledAt] = local_time(start, cron.spec().timezone());
    *m->add_ownerreferences() = api::controller_ref(cron);
    *job->mutable_spec() = from.spec();
    return job;
}

std::vector<JobPtr> outdated_jobs(const CronJob& cron, const std::vector<JobPtr>& jobs) {
    std::vector<JobPtr> out;
    const auto choose = [&](std::string_view end, bool has_limit, int limit) {
        std::vector<JobPtr> ended;
        for (const auto& job : jobs)
            for (const auto& c : job->status().conditions())
                if (c.type() == end && c.status() == "True" && !api::is_deleting(*job))
                    ended.push_back(job);
        const auto age = [](const JobPtr& job) {
            const auto& status = job->status();
            return std::tuple(!status.has_starttime(), status.starttime().seconds(),
                              std::string_view(job->metadata().name()));
        };
        std::sort(ended.begin(), ended.end(),
                  [&](const auto& a, const auto& b) { return age(a) < age(b); });
        const auto keep = static_cast<std::size_t>(std::max(limit, 0));
        if (has_limit && ended.size() > keep)
            out.insert(out.end(), ended.begin(), ended.end() - static_cast<std::ptrdiff_t>(keep));
    };
    const auto& spec = cron.spec();
    choose("Complete", spec.has_successfuljobshistorylimit(), spec.successfuljobshistorylimit());
    choose("Failed", spec.has_failedjobshistorylimit(), spec.failedjobshistorylimit());
    return out;
}

}  // namespace controllers
