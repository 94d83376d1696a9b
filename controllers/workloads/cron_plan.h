#pragma once
// When a CronJob starts a Job, and which one. Pure.

#include <optional>
#include <string>
#include <vector>

#include "api/cron_schedule.h"
#include "api/proto/batch_v1.pb.h"
#include "controllers/pod_util.h"

namespace controllers {

using JobPtr = api::Ptr<api::batch::Job>;

struct CronStart {
    std::optional<WallTime> due;   // the latest start that has come since the last one
    std::optional<WallTime> next;  // when to look again
    bool many_missed = false;      // more than 100: the clock may have been set
};
CronStart cron_start(const api::batch::CronJob& cron, const api::CronSchedule& schedule,
                     WallTime now);

// Whether the last start, or the creation, is so far ahead of `now` that the clock must have been
// wrong then. cron_start() would wait for that time.
bool has_future_schedule_time(const api::batch::CronJob& cron, WallTime now);

// The first change of the zone's UTC offset from an hour before `now` on, if it precedes `next`.
struct ClockChange {
    WallTime at;
    std::string warning;  // that a start is skipped or repeated; "" if none is
};
std::optional<ClockChange> clock_change(const api::batch::CronJob& cron, WallTime now,
                                        WallTime next);

// The job of this start. Its name is always the same, so that no start happens twice.
std::shared_ptr<api::batch::Job> job_of_start(const api::batch::CronJob& cron, WallTime start);

// Of the cron job's jobs those that have ended and are more than its history takes: the oldest.
std::vector<JobPtr> outdated_jobs(const api::batch::CronJob& cron, const std::vector<JobPtr>& jobs);

}  // namespace controllers
