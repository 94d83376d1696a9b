#include "api/kinds/job_status.h"

#include <fmt/format.h>

#include <set>

#include "api/conditions.h"
#include "api/proto/batch_v1.pb.h"
#include "api/util.h"
#include "base/index_set.h"

namespace kinds {

namespace {

using api::batch::Job;
using api::batch::JobStatus;

bool is_true(const JobStatus& status, std::string_view type) {
    const auto* c = api::find_condition(status.conditions(), type);
    return c != nullptr && c->status() == "True";
}

bool is_finished(const JobStatus& status) {
    return is_true(status, "Complete") || is_true(status, "Failed");
}

struct Check {
    const Job& job;
    const Job& old;
    // The status.
    const Place& at;

    const JobStatus& now() const { return job.status(); }
    const JobStatus& was() const { return old.status(); }
    void fault(const char* field, const std::string& why) const {
        if (std::string_view(field) == "conditions") return (at / field).invalid_json("", why);
        const auto status = api::to_value(now());
        const auto* value = status.as_object().if_contains(field);
        (at / field).invalid_json(value == nullptr ? "0" : api::json_text(*value), why);
    }

    void counters() const {
        (at / "active").is_not_negative(now().active());
        (at / "succeeded").is_not_negative(now().succeeded());
        (at / "failed").is_not_negative(now().failed());
        (at / "ready").is_not_negative(now().ready());
        (at / "terminating").is_not_negative(now().terminating());
        if (now().has_ready() && now().ready() > now().active())
            fault("ready", "cannot set more ready pods than active");
        if (now().failed() < was().failed()) fault("failed", "cannot decrease the failed counter");
        const bool elastic = job.spec().completionmode() == "Indexed" &&
                             job.spec().completions() == job.spec().parallelism();
        if (now().succeeded() < was().succeeded() && !elastic)
            fault("succeeded", "cannot decrease the succeeded counter");
    }

    void uncounted() const {
        std::set<std::string> seen;
        const auto look = [&](const auto& uids, const Place& list) {
            for (int i = 0; i < uids.size(); ++i) {
                if (uids[i].empty())
                    list[i].invalid("", "must not be empty");
                else if (!seen.insert(uids[i]).second)
                    list[i].duplicate(uids[i]);
            }
        };
        const Place pods = at / "uncountedTerminatedPods";
        look(now().uncountedterminatedpods().succeeded(), pods / "succeeded");
        look(now().uncountedterminatedpods().failed(), pods / "failed");
    }

    void conditions() const {
        const auto changes = [&](const char* type) {
            return is_true(now(), type) != is_true(was(), type);
        };
        const auto both = [&](const char* a, const char* b, const char* why) {
            if (is_true(now(), a) && is_true(now(), b)) fault("conditions", why);
        };
        const auto needs = [&](const char* a, const char* b, const char* why) {
            if (is_true(now(), a) && !is_true(now(), b) && !is_true(was(), a))
                fault("conditions", why);
        };
        if (changes("Complete") || changes("Failed"))
            both("Complete", "Failed", "cannot set Complete=True and Failed=true conditions");
        if (changes("Complete") || changes("FailureTarget"))
            both("Complete", "FailureTarget",
                 "cannot set Complete=True and FailureTarget=true conditions");
        both("SuccessCriteriaMet", "Failed",
             "cannot set SuccessCriteriaMet=True and Failed=true conditions");
        both("SuccessCriteriaMet", "FailureTarget",
             "cannot set SuccessCriteriaMet=True and FailureTarget=true conditions");
        if (job.spec().has_successpolicy() && is_true(now(), "Complete") &&
            !is_true(now(), "SuccessCriteriaMet"))
            fault("conditions",
                  "cannot set Complete=True for Job with SuccessPolicy unless "
                  "SuccessCriteriaMet=True");
        needs("Failed", "FailureTarget",
              "cannot set Failed=True condition without the FailureTarget=true condition");
        needs("Complete", "SuccessCriteriaMet",
              "cannot set Complete=True condition without the SuccessCriteriaMet=true condition");
        for (const char* type : {"Failed", "Complete", "FailureTarget"})
            if (is_true(was(), type) && !is_true(now(), type))
                fault("conditions",
                      fmt::format("cannot disable the terminal {}=True condition", type));
        if (is_true(was(), "SuccessCriteriaMet") && !is_true(now(), "SuccessCriteriaMet"))
            fault("conditions", "cannot disable the SuccessCriteriaMet=True condition");
        if (is_true(was(), "Complete") && !is_true(was(), "SuccessCriteriaMet") &&
            is_true(now(), "SuccessCriteriaMet"))
            fault(
                "conditions",
                "cannot set SuccessCriteriaMet=True for Job already has Complete=true conditions");
    }

    void times() const {
        const bool complete = is_true(now(), "Complete");
        if (now().has_completiontime() && !complete)
            fault("completionTime",
                  "cannot set completionTime when there is no Complete=True condition");
        if (complete && !is_true(was(), "Complete") && !now().has_completiontime())
            (at / "completionTime").required("completionTime is required for Complete jobs");
        if (now().has_completiontime() && now().has_starttime() &&
            now().completiontime().seconds() < now().starttime().seconds())
            fault("completionTime", "must be equal to or after `startTime`");
        if (was().has_completiontime() &&
            !api::same(was().completiontime(), now().completiontime()))
            fault("completionTime", "field is immutable");
        const bool resumes = is_true(was(), "Suspended") && !is_true(now(), "Suspended");
        if (was().has_starttime() && !job.spec().suspend() && !resumes &&
            !api::same(was().starttime(), now().starttime()))
            fault("startTime", "field is immutable for unsuspended job once set");
    }

    // Of a job that ends with this write.
    void end() const {
        if (!is_finished(now()) || is_finished(was())) return;
        const bool nothing_asked = job.spec().suspend() && job.spec().completions() == 0;
        if (!now().has_starttime() && !nothing_asked)
            (at / "startTime").required("startTime is required for finished job");
        if (now().active() > 0) fault("active", "active>0 is invalid for finished job");
        if (now().terminating() > 0)
            fault("terminating", "terminating>0 is invalid for finished job");
        const auto& uncounted_pods = now().uncountedterminatedpods();
        if (uncounted_pods.succeeded_size() + uncounted_pods.failed_size() > 0)
            fault("uncountedTerminatedPods", "must be empty for finished job");
    }

    void indexes() const {
        if (now().has_failedindexes() && !was().has_failedindexes() &&
            !job.spec().has_backofflimitperindex())
            fault("failedIndexes",
                  "cannot set non-null failedIndexes when backoffLimitPerIndex is null");
        if (now().completedindexes() == was().completedindexes() &&
            now().failedindexes() == was().failedindexes())
            return;
        if (job.spec().completionmode() != "Indexed" && !now().completedindexes().empty())
            fault("completedIndexes",
                  "cannot set non-empty completedIndexes when non-indexed completion mode");
        if (!job.spec().has_completions()) return;
        const auto completed =
            base::IndexSet::parse(now().completedindexes(), job.spec().completions());
        const auto failed = base::IndexSet::parse(now().failedindexes(), job.spec().completions());
        if (!completed)
            fault("completedIndexes",
                  "error parsing completedIndexes: " + completed.error().message);
        if (!failed && job.spec().has_backofflimitperindex())
            fault("failedIndexes", "error parsing failedIndexes: " + failed.error().message);
        if (!completed || !failed) return;
        if (const auto twice = completed->first_common(*failed))
            fault("failedIndexes",
                  fmt::format("failedIndexes and completedIndexes overlap at index: {}", *twice));
    }
};

}  // namespace

void check_job_status(const Job& job, const Job& old, const Place& at) {
    const Place status = at / "status";
    const Check check{job, old, status};
    check.counters();
    check.uncounted();
    check.conditions();
    check.times();
    check.end();
    check.indexes();
}

}  // namespace kinds
