// Cron jobs: when they make jobs, and of what.

#include <fmt/format.h>

#include <sstream>

#include "api/codec/json.h"
#include "api/cron_schedule.h"
#include "api/proto/batch_v1.pb.h"
#include "base/ascii.h"
#include "api/kinds/batch.h"
#include "api/kinds/core/workloads.h"

namespace kinds {

namespace {

using api::batch::CronJob;

void check_zone(const std::string& zone, const Place& at) {
    if (zone.empty()) return at.invalid(zone, "timeZone must be nil or non-empty string");
    if (base::to_lower(zone) == "local")
        at.invalid(zone,
                   "timeZone must be an explicit time zone as defined in "
                   "https://www.iana.org/time-zones");
    if (zone != "Local" && !base::TimeZone::load(zone))
        at.invalid(zone, "unknown time zone " + zone);
}

bool names_zone(const std::string& schedule) {
    return schedule.find("TZ") != schedule.npos;
}

// As upstream's parser has it, where it has another text than ours.
std::string schedule_fault(const api::batch::CronJobSpec& spec, const std::string& otherwise) {
    std::vector<std::string> fields;
    std::istringstream words(spec.schedule());
    for (std::string word; words >> word;)
        fields.push_back(word);
    if (names_zone(spec.schedule()) || fields.size() == 5 || spec.schedule().starts_with("@every"))
        return otherwise;
    if (spec.schedule()[0] == '@') return "unrecognized descriptor: " + spec.schedule();
    return fmt::format("expected exactly 5 fields, found {}: [{}]", fields.size(),
                       fmt::join(fields, " "));
}

void check_cron_job(const CronJob& cron, const Place& root) {
    const auto& spec = cron.spec();
    const Place at = root / "spec";
    // Zones are looked at by themselves.
    if ((at / "schedule").needs(spec.schedule()))
        if (const auto read = api::CronSchedule::parse(spec.schedule(), ""); !read)
            (at / "schedule").invalid(spec.schedule(), schedule_fault(spec, read.error().message));
    (at / "startingDeadlineSeconds").is_not_negative(spec.startingdeadlineseconds());
    (at / "successfulJobsHistoryLimit").is_not_negative(spec.successfuljobshistorylimit());
    (at / "failedJobsHistoryLimit").is_not_negative(spec.failedjobshistorylimit());
    (at / "concurrencyPolicy")
        .needs_one_of(spec.concurrencypolicy(), {"Allow", "Forbid", "Replace"});
    const auto& job = spec.jobtemplate().spec();
    const Place made = at / "jobTemplate" / "spec";
    check_job_spec(job, made);
    if (job.has_selector())
        (made / "selector")
            .invalid_json(api::to_json(job.selector()), "`selector` will be auto-generated");
    if (job.manualselector())
        (made / "manualSelector")
            .note(api::FieldError::Type::kNotSupported, "true",
                  R"(supported values: "nil", "false")");
}

constexpr const char* kZoneField =
    "cannot use TZ or CRON_TZ in schedule, use timeZone field instead";

void check_new_cron_job(const CronJob& cron, const Place& at) {
    // Its jobs' names have eleven characters more.
    constexpr std::size_t kMaxName = 52;
    const auto& spec = cron.spec();
    if (cron.metadata().name().size() > kMaxName)
        (at / "metadata" / "name")
            .invalid(cron.metadata().name(), "must be no more than 52 characters");
    if (names_zone(spec.schedule()))
        (at / "spec" / "schedule").invalid(spec.schedule(), kZoneField);
    if (spec.has_timezone()) check_zone(spec.timezone(), at / "spec" / "timeZone");
}

void check_cron_job_update(const CronJob& cron, const CronJob& old, const Place& at) {
    const auto& now = cron.spec();
    const auto& was = old.spec();
    const Place schedule = at / "spec" / "schedule";
    if (names_zone(now.schedule()) && !names_zone(was.schedule()))
        schedule.invalid(now.schedule(), kZoneField);
    else if (names_zone(now.schedule()) && now.has_timezone())
        schedule.invalid(now.schedule(),
                         "cannot use both timeZone field and TZ or CRON_TZ in schedule");
    if (now.has_timezone() && (!was.has_timezone() || now.timezone() != was.timezone()))
        check_zone(now.timezone(), at / "spec" / "timeZone");
}

Warnings cron_job_warnings(const CronJob& cron, const CronJob* old) {
    Warnings out = old == nullptr ? name_warnings(cron.metadata()) : Warnings();
    if (old == nullptr || cron.metadata().generation() != old->metadata().generation())
        add_job_spec_warnings(cron.spec().jobtemplate().spec(), "spec.jobTemplate.spec", &out);
    if (old != nullptr && names_zone(cron.spec().schedule()))
        out.emplace_back(
            "cannot use TZ or CRON_TZ in spec.spec.schedule, use timeZone instead, see "
            "https://kubernetes.io/docs/concepts/workloads/controllers/cron-jobs/ for more "
            "details");
    return out;
}

Cells cron_job_cells(const api::batch::CronJob& j, const CellContext& c) {
    const auto& spec = j.spec().jobtemplate().spec().template_().spec();
    return {j.metadata().name(),
            j.spec().schedule(),
            or_none(j.spec().timezone()),
            j.spec().suspend() ? "True" : "False",
            j.status().active_size(),
            j.status().has_lastscheduletime() ? c.age(j.status().lastscheduletime()) : "<none>",
            age_of(j, c),
            container_names(spec),
            container_images(spec),
            selector_text(j.spec().jobtemplate().spec().selector())};
}

}  // namespace

BuiltIn cron_job_rules() {
    return {.facts = {.generation = true},
            .check = typed<check_cron_job>,
            .check_new = typed<check_new_cron_job>,
            .check_update = typed<check_cron_job_update>,
            .warnings = typed<cron_job_warnings>,
            .defaults = {.constants = {{"batch.v1.CronJobSpec", "concurrencyPolicy", "Allow"},
                                       {"batch.v1.CronJobSpec", "suspend", "false"},
                                       {"batch.v1.CronJobSpec", "successfulJobsHistoryLimit", "3"},
                                       {"batch.v1.CronJobSpec", "failedJobsHistoryLimit", "1"}}},
            .cells = typed<cron_job_cells>};
}

}  // namespace kinds
