#include "api/cron_schedule.h"

#include <algorithm>

#include "base/duration.h"
#include "base/later.h"

namespace api {
namespace {

constexpr std::string_view kEvery = "@every ";

}  // namespace

bool CronSchedule::names_zone(std::string_view schedule) {
    return schedule.starts_with("TZ=") || schedule.starts_with("CRON_TZ=");
}

base::Result<CronSchedule> CronSchedule::parse(std::string_view schedule,
                                               const std::string& time_zone) {
    CronSchedule out;
    std::string zone = time_zone;
    if (names_zone(schedule)) {
        const auto from = schedule.find('=') + 1;
        const auto blank = std::min(schedule.find(' '), schedule.size());
        zone = schedule.substr(from, blank - from);
        schedule.remove_prefix(std::min(schedule.find_first_not_of(' ', blank), schedule.size()));
    }
    if (!zone.empty()) {
        TRY(out.zone_, base::TimeZone::load(zone));
    }
    if (schedule.starts_with(kEvery)) {
        TRY(const auto nanos, base::parse_go_duration(schedule.substr(kEvery.size())));
        out.every_ = std::max(std::chrono::seconds(nanos / 1'000'000'000), std::chrono::seconds(1));
        return out;
    }
    TRY(out.schedule_, base::Schedule::parse(schedule, base::Schedule::Dialect::kCronJob));
    return out;
}

std::optional<CronSchedule::Time> CronSchedule::next(Time time) const {
    if (every_.count() > 0)
        return base::later(Time(std::chrono::floor<std::chrono::seconds>(time)), every_);
    return schedule_.next(time, zone_);
}

CronSchedule::Time CronSchedule::latest(Time first, Time now) const {
    if (every_.count() > 0) return first + (now - first) / every_ * every_;
    // Back from now, in ever greater steps, until there is a start in between.
    Time out = first;
    for (std::chrono::minutes back(2); now - back > first; back *= 4) {
        const auto start = next(now - back);
        if (!start || *start > now) continue;
        out = *start;
        break;
    }
    for (auto start = next(out); start && *start <= now; start = next(out))
        out = *start;
    return out;
}

}  // namespace api
