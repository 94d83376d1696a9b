// The group batch: how jobs run pods, and what of that may still change.

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <sstream>

#include "api/codec/json.h"
#include "api/cron_schedule.h"
#include "api/human_duration.h"
#include "api/names.h"
#include "api/proto/batch_v1.pb.h"
#include "api/release.h"
#include "api/selector.h"
#include "api/ungated.h"
#include "api/util.h"
#include "base/ascii.h"
#include "base/index_set.h"
#include "api/kinds/batch.h"
#include "api/conditions.h"
#include "api/kinds/core/pod_spec.h"
#include "api/kinds/go_json.h"
#include "api/kinds/groups.h"
#include "api/kinds/hosts.h"
#include "api/kinds/job_status.h"
#include "api/kinds/core/workloads.h"

namespace kinds {

namespace {

using api::batch::CronJob;
using api::batch::Job;
using api::batch::JobSpec;
constexpr int kMaxParallelIndexes = 100'000;
constexpr int kMaxRules = 20;

bool is_indexed(const JobSpec& spec) {
    return spec.completionmode() == "Indexed";
}

void check_exit_codes(const api::batch::PodFailurePolicyOnExitCodesRequirement& rule,
                      const api::core::PodSpec& pod, const Place& at) {
    if (rule.operator_().empty())
        (at / "operator").required(R"(valid values: ["In" "NotIn"])");
    else
        (at / "operator").is_one_of(rule.operator_(), {"In", "NotIn"});
    if (rule.has_containername()) {
        const auto named = [&](const auto& c) { return c.name() == rule.containername(); };
        if (std::none_of(pod.containers().begin(), pod.containers().end(), named) &&
            std::none_of(pod.initcontainers().begin(), pod.initcontainers().end(), named))
            (at / "containerName")
                .invalid(rule.containername(),
                         "must be one of the container or initContainer names in the pod "
                         "template");
    }
    const auto& values = rule.values();
    const Place list = at / "values";
    if (values.empty()) list.invalid_json("[]", "at least one value is required");
    list.has_at_most(values, 255);
    std::set<std::int32_t> seen;
    for (int i = 0; i < values.size(); ++i) {
        if (rule.operator_() == "In" && values[i] == 0)
            list[i].invalid_number(0, "must not be 0 for the In operator");
        if (!seen.insert(values[i]).second) list[i].duplicate_json(std::to_string(values[i]));
    }
    if (!std::is_sorted(values.begin(), values.end()))
        list.invalid_json(fmt::format("[{}]", fmt::join(values, ",")), "must be ordered");
}

void check_conditions(const api::batch::PodFailurePolicyRule& rule, const Place& at) {
    at.has_at_most(rule.onpodconditions(), kMaxRules);
    for (int i = 0; i < rule.onpodconditions_size(); ++i) {
        const auto& pattern = rule.onpodconditions(i);
        (at[i] / "type").obeys(pattern.type(), api::bad_qualified_name);
        const Place status = at[i] / "status";
        if (pattern.status().empty())
            status.required(R"(valid values: ["False" "True" "Unknown"])");
        else
            status.is_one_of(pattern.status(), {"False", "True", "Unknown"});
    }
}

void check_failure_policy(const JobSpec& spec, const Place& at) {
    const auto& rules = spec.podfailurepolicy().rules();
    at.has_at_most(rules, kMaxRules);
    for (int i = 0; i < rules.size(); ++i) {
        const auto& rule = rules[i];
        const Place one = at[i];
        const Place action = one / "action";
        if (rule.action().empty())
            action.required(R"(valid values: ["Count" "FailIndex" "FailJob" "Ignore"])");
        else if (rule.action() == "FailIndex" && !spec.has_backofflimitperindex())
            action.invalid(rule.action(), "requires the backoffLimitPerIndex to be set");
        else
            action.is_one_of(rule.action(), {"Count", "FailIndex", "FailJob", "Ignore"});
        if (rule.has_onexitcodes() && rule.onpodconditions_size() > 0)
            one.invalid_json("",
                             "specifying both OnExitCodes and OnPodConditions is not supported");
        if (!rule.has_onexitcodes() && rule.onpodconditions().empty())
            one.invalid_json("", "specifying one of OnExitCodes and OnPodConditions is required");
        if (rule.has_onexitcodes())
            check_exit_codes(rule.onexitcodes(), spec.template_().spec(), one / "onExitCodes");
        check_conditions(rule, one / "onPodConditions");
    }
}

void check_succeeded_count(const api::batch::SuccessPolicyRule& rule, const JobSpec& spec,
                           const base::IndexSet* named, const Place& at) {
    const std::int64_t count = rule.succeededcount();
    at.is_not_negative(count);
    if (count > spec.completions())
        at.invalid_number(count, fmt::format("must be less than or equal to {} (the number of "
                                             "specified completions)",
                                             spec.completions()));
    if (named != nullptr && count > named->size())
        at.invalid_number(count,
                          fmt::format("must be less than or equal to {} (the number of indexes in "
                                      "the specified succeededIndexes field)",
                                      named->size()));
}

void check_success_policy(const JobSpec& spec, const Place& at) {
    const auto& rules = spec.successpolicy().rules();
    if (rules.empty())
        at.required("at least one rules must be specified when the successPolicy is specified");
    at.has_at_most(rules, kMaxRules);
    for (int i = 0; i < rules.size(); ++i) {
        const auto& rule = rules[i];
        const Place indexes = at[i] / "succeededIndexes";
        if (!rule.has_succeededcount() && !rule.has_succeededindexes())
            at[i].required("at least one of succeededCount or succeededIndexes must be specified");
        constexpr std::size_t kMaxText = 65536;
        if (rule.succeededindexes().size() > kMaxText) indexes.too_long(kMaxText);
        const auto named = base::IndexSet::parse(rule.succeededindexes(), spec.completions());
        if (!named)
            indexes.invalid(rule.succeededindexes(),
                            "error parsing succeededIndexes: " + named.error().message);
        if (rule.has_succeededcount())
            check_succeeded_count(rule, spec,
                                  rule.has_succeededindexes() && named ? &*named : nullptr,
                                  at[i] / "succeededCount");
    }
}

void check_no_indexes(const JobSpec& spec, const Place& at) {
    const std::string why = "requires indexed completion mode";
    if (spec.has_backofflimitperindex())
        (at / "backoffLimitPerIndex").invalid_number(spec.backofflimitperindex(), why);
    if (spec.has_maxfailedindexes())
        (at / "maxFailedIndexes").invalid_number(spec.maxfailedindexes(), why);
    if (spec.has_successpolicy())
        (at / "successPolicy").invalid_json(go_json(spec.successpolicy()), why);
}

void check_indexed(const JobSpec& spec, const Place& at) {
    const auto at_most = [&](const char* field, std::int64_t value, std::int64_t most,
                             const char* why) {
        if (value > most) (at / field).invalid_number(value, why);
    };
    if (!spec.has_completions()) (at / "completions").required("when completion mode is Indexed");
    at_most("parallelism", spec.parallelism(), kMaxParallelIndexes,
            "must be less than or equal to 100000 when completion mode is Indexed");
    if (spec.has_maxfailedindexes()) {
        at_most("maxFailedIndexes", spec.maxfailedindexes(), spec.completions(),
                "must be less than or equal to completions");
        at_most("maxFailedIndexes", spec.maxfailedindexes(), kMaxParallelIndexes,
                "must be less than or equal to 100000");
    }
    if (spec.completions() > kMaxParallelIndexes && spec.has_backofflimitperindex()) {
        constexpr int kMost = 10'000;
        constexpr const char* kWhy =
            "must be less than or equal to 10000 when completions are above 100000 and used with "
            "backoff limit per index";
        if (!spec.has_maxfailedindexes())
            (at / "maxFailedIndexes")
                .required("must be specified when completions is above 100000");
        at_most("maxFailedIndexes", spec.maxfailedindexes(), kMost, kWhy);
        at_most("parallelism", spec.parallelism(), kMost, kWhy);
    }
    if (spec.has_successpolicy()) check_success_policy(spec, at / "successPolicy" / "rules");
}

void check_managed_by(const std::string& name, const Place& at) {
    constexpr std::size_t kMaxName = 63;
    check_domain_path(name, at);
    if (name.size() > kMaxName) at.too_long(kMaxName);
}

}  // namespace

void check_job_spec(const JobSpec& spec, const Place& at) {
    (at / "parallelism").is_not_negative(spec.parallelism());
    (at / "completions").is_not_negative(spec.completions());
    (at / "activeDeadlineSeconds").is_not_negative(spec.activedeadlineseconds());
    (at / "backoffLimit").is_not_negative(spec.backofflimit());
    (at / "ttlSecondsAfterFinished").is_not_negative(spec.ttlsecondsafterfinished());
    (at / "backoffLimitPerIndex").is_not_negative(spec.backofflimitperindex());
    (at / "maxFailedIndexes").is_not_negative(spec.maxfailedindexes());
    if (spec.has_maxfailedindexes() && !spec.has_backofflimitperindex())
        (at / "backoffLimitPerIndex").required("when maxFailedIndexes is specified");
    if (spec.has_managedby()) check_managed_by(spec.managedby(), at / "managedBy");
    if (spec.has_completionmode())
        (at / "completionMode").is_one_of(spec.completionmode(), {"NonIndexed", "Indexed"});
    if (is_indexed(spec))
        check_indexed(spec, at);
    else
        check_no_indexes(spec, at);
    if (spec.has_podfailurepolicy()) check_failure_policy(spec, at / "podFailurePolicy" / "rules");
    const Place replaced = at / "podReplacementPolicy";
    if (spec.has_podreplacementpolicy() && spec.has_podfailurepolicy())
        replaced.is_one_of(spec.podreplacementpolicy(), {"Failed"});
    else if (spec.has_podreplacementpolicy())
        replaced.is_one_of(spec.podreplacementpolicy(), {"Failed", "TerminatingOrFailed"});
    check_template(spec.template_(), at / "template");
    const std::string& policy = spec.template_().spec().restartpolicy();
    const Place restarts = at / "template" / "spec" / "restartPolicy";
    if (policy.empty() || policy == "Always")
        restarts.required(R"(valid values: "OnFailure", "Never")");
    else
        restarts.is_one_of(policy, {"OnFailure", "Never"});
    if (spec.has_podfailurepolicy() && policy == "OnFailure")
        restarts.invalid(policy, "only \"Never\" is supported when podFailurePolicy is specified");
}

namespace {

// Where a job that does not run may still be told to have its pods go.
void clear_directives(api::core::PodTemplateSpec* t) {
    t->mutable_metadata()->clear_labels();
    t->mutable_metadata()->clear_annotations();
    auto* pod = t->mutable_spec();
    pod->mutable_affinity()->clear_nodeaffinity();
    if (api::equivalent(pod->affinity(), api::core::Affinity())) pod->clear_affinity();
    pod->clear_nodeselector();
    pod->clear_tolerations();
    pod->clear_schedulinggates();
}

void clear_container_resources(api::core::PodSpec* pod) {
    for (auto* containers : {pod->mutable_containers(), pod->mutable_initcontainers()})
        for (auto& container : *containers)
            container.clear_resources();
}

bool may_direct(const Job& job) {
    const bool suspended = api::is_condition_true(job.status().conditions(), "Suspended");
    return job.spec().suspend() && job.status().active() == 0 &&
           (!job.status().has_starttime() || suspended);
}

template <class T>
void stands(const T& now, const T& old, const Place& at) {
    if (!api::same(now, old) && go_json(now) != go_json(old))
        at.invalid_json(go_json(now), "field is immutable");
}
void stands(const std::string& now, const std::string& old, const Place& at) {
    if (now != old) at.invalid(now, "field is immutable");
}

std::string number_or_null(bool is_set, std::int64_t value) {
    return is_set ? std::to_string(value) : "null";
}

void check_completions_update(const JobSpec& now, const JobSpec& was, const Place& at) {
    const std::string value = number_or_null(now.has_completions(), now.completions());
    if (value == number_or_null(was.has_completions(), was.completions())) return;
    if (!is_indexed(now))
        at.invalid_json(value, "field is immutable");
    else if (now.completions() != now.parallelism())
        at.invalid_json(value, "can only be modified in tandem with spec.parallelism");
}

// What the pods of a job are found by, where it does not say that itself.
std::map<std::string, std::string> own_labels(const Job& job) {
    std::map<std::string, std::string> out;
    for (const std::string prefix : {"", "batch.kubernetes.io/"}) {
        out[prefix + "controller-uid"] = job.metadata().uid();
        out[prefix + "job-name"] = job.metadata().name();
    }
    return out;
}

void prepare_job(Job* job) {
    if (job->spec().manualselector()) return;
    auto& labels = *job->mutable_spec()->mutable_template_()->mutable_metadata()->mutable_labels();
    for (const auto& [key, value] : own_labels(*job))
        labels.insert({key, value});
    job->mutable_spec()->mutable_selector()->mutable_matchlabels()->insert(
        {"batch.kubernetes.io/controller-uid", job->metadata().uid()});
}

void check_last_hostname(const Job& job, const Place& root) {
    if (!is_indexed(job.spec()) || job.spec().completions() <= 0) return;
    const std::string& name = job.metadata().name();
    const std::string last = fmt::format("{}-{}", name, job.spec().completions() - 1);
    if (!api::bad_dns1123_label(last).empty())
        (root / "metadata" / "name")
            .invalid(name, "will not able to create pod with invalid DNS label: " + last);
}

// Others' labels in their place would give the job others' pods.
void check_new_job(const Job& job, const Place& root) {
    if (!api::has_change("JobNameOnUpdate")) check_last_hostname(job, root);
    const auto& spec = job.spec();
    const auto& labels = spec.template_().metadata().labels();
    const Place at = root / "spec";
    if (spec.manualselector()) return;
    const auto own = own_labels(job);
    for (const auto& [key, value] : own)
        if (const auto it = labels.find(key); it == labels.end() || it->second != value)
            (at / "template" / "metadata" / "labels")
                .key(key)
                .invalid_json(api::labels_text(labels), fmt::format("must be '{}'", value));
    const auto selector = api::LabelSelector::from(spec.selector());
    if (selector && !selector->matches(own))
        (at / "selector")
            .invalid_json(api::to_json(spec.selector()), "`selector` not auto-generated");
}

void check_job(const Job& job, const Place& root) {
    const auto& spec = job.spec();
    const Place at = root / "spec";
    const auto& labels = spec.template_().metadata().labels();
    if (spec.has_selector())
        check_selector(spec.selector(), at / "selector");
    else
        (at / "selector").required();
    if (const auto selector = api::LabelSelector::from(spec.selector()))
        check_selected_labels(spec.has_selector() && selector->matches(labels), labels, at);
    if (api::has_change("JobNameOnUpdate")) check_last_hostname(job, root);
    check_job_spec(spec, at);
}

void check_job_update(const Job& job, const Job& old, const Place& root) {
    const auto& now = job.spec();
    const auto& was = old.spec();
    const Place at = root / "spec";
    check_completions_update(now, was, at / "completions");
    // One that is empty is not the same as none.
    const auto part_stands = [&](const char* field, auto has, auto get) {
        if ((now.*has)() == (was.*has)()) return stands((now.*get)(), (was.*get)(), at / field);
        (at / field)
            .invalid_json((now.*has)() ? go_json((now.*get)()) : "null", "field is immutable");
    };
    part_stands("selector", &JobSpec::has_selector, &JobSpec::selector);
    part_stands("podFailurePolicy", &JobSpec::has_podfailurepolicy, &JobSpec::podfailurepolicy);
    part_stands("successPolicy", &JobSpec::has_successpolicy, &JobSpec::successpolicy);
    stands(now.completionmode(), was.completionmode(), at / "completionMode");
    const auto limit = number_or_null(now.has_backofflimitperindex(), now.backofflimitperindex());
    if (limit != number_or_null(was.has_backofflimitperindex(), was.backofflimitperindex()))
        (at / "backoffLimitPerIndex").invalid_json(limit, "field is immutable");
    if (now.has_managedby() != was.has_managedby() || now.managedby() != was.managedby())
        (at / "managedBy").invalid(now.managedby(), "field is immutable");
    auto after = now.template_();
    auto before = was.template_();
    const bool may_move = api::is_enabled("MutableSchedulingDirectivesForSuspendedJobs")
                              ? may_direct(old)
                              : was.suspend() && !old.status().has_starttime();
    const bool may_resize =
        api::is_enabled("MutablePodResourcesForSuspendedJobs") && may_direct(old);
    for (auto* one : {&after, &before}) {
        if (may_move) clear_directives(one);
        if (may_resize) clear_container_resources(one->mutable_spec());
    }
    if (api::equivalent(after, before)) return;
    if (!may_resize)
        stands(now.template_(), was.template_(), at / "template");
    else
        (at / "template" / "spec")
            .invalid_json(go_json(now.template_().spec()), "field is immutable");
}

Cells job_cells(const api::batch::Job& j, const CellContext& c) {
    const auto holds = [&](std::string_view type) {
        return api::is_condition_true(j.status().conditions(), type);
    };
    const char* status = holds("Complete")             ? "Complete"
                         : holds("Failed")             ? "Failed"
                         : api::is_deleting(j)         ? "Terminating"
                         : holds("Suspended")          ? "Suspended"
                         : holds("FailureTarget")      ? "FailureTarget"
                         : holds("SuccessCriteriaMet") ? "SuccessCriteriaMet"
                                                       : "Running";
    const std::string completions =
        j.spec().has_completions()
            ? fmt::format("{}/{}", j.status().succeeded(), j.spec().completions())
        : j.spec().parallelism() > 1
            ? fmt::format("{}/1 of {}", j.status().succeeded(), j.spec().parallelism())
            : fmt::format("{}/1", j.status().succeeded());
    std::string duration;
    if (j.status().has_starttime()) {
        const auto end =
            j.status().has_completiontime() ? api::from_time(j.status().completiontime()) : c.now;
        duration = api::human_duration(std::chrono::duration_cast<std::chrono::seconds>(
            end - api::from_time(j.status().starttime())));
    }
    return {j.metadata().name(),
            status,
            completions,
            duration,
            age_of(j, c),
            container_names(j.spec().template_().spec()),
            container_images(j.spec().template_().spec()),
            selector_text(j.spec().selector())};
}

// Of jobs themselves; the template of a CronJob stays as it is.
void complete_job_spec(api::batch::JobSpec* spec) {
    if (!spec->has_completions() && !spec->has_parallelism()) spec->set_completions(1);
    if (!spec->has_parallelism()) spec->set_parallelism(1);
    if (!spec->has_backofflimit())
        spec->set_backofflimit(spec->has_backofflimitperindex() ? INT32_MAX : 6);
    if (!spec->has_completionmode()) spec->set_completionmode("NonIndexed");
    if (!spec->has_suspend()) spec->set_suspend(false);
    if (!spec->has_manualselector()) spec->set_manualselector(false);
    if (!spec->has_podreplacementpolicy())
        spec->set_podreplacementpolicy(spec->has_podfailurepolicy() ? "Failed"
                                                                    : "TerminatingOrFailed");
}

void complete_job(Job* object) {
    complete_job_spec(object->mutable_spec());
    const auto& labels = object->spec().template_().metadata().labels();
    // Not before prepare_job() has added its own.
    if (object->metadata().labels().empty() && !labels.empty() && object->spec().has_selector())
        *object->mutable_metadata()->mutable_labels() = labels;
}

Warnings job_warnings(const Job& job, const Job* old) {
    Warnings out = old == nullptr ? name_warnings(job.metadata()) : Warnings();
    if (old == nullptr || job.metadata().generation() != old->metadata().generation())
        add_job_spec_warnings(job.spec(), "spec", &out);
    return out;
}

}  // namespace

void add_job_spec_warnings(const api::batch::JobSpec& spec, const std::string& path,
                           Warnings* out) {
    if (spec.completionmode() == "Indexed" && spec.completions() > 100'000 &&
        spec.parallelism() > 10'000)
        out->push_back(path +
                       ": In Indexed Jobs with a number of completions higher than 10^5 and a "
                       "parallelism higher than 10^4, Kubernetes might not be able to track "
                       "completedIndexes when a big number of indexes fail");
    for (auto& text : template_warnings(spec.template_(), path + ".template"))
        out->push_back(std::move(text));
}

Rows batch_kinds() {
    return {{"jobs",
             {.facts = {.generation = true,
                        .orphans_dependents = true,
                        .warning_on_delete =
                            "child pods are preserved by default when jobs are deleted; set "
                            "propagationPolicy=Background to remove them or set "
                            "propagationPolicy=Orphan to suppress this warning"},
              .prepare = typed<prepare_job>,
              .check = typed<check_job>,
              .check_new = typed<check_new_job>,
              .check_update = typed<check_job_update>,
              .check_status = typed<check_job_status>,
              .warnings = typed<job_warnings>,
              .defaults = {.constants = {{"batch.v1.PodFailurePolicyOnPodConditionsPattern",
                                          "status", "True"}},
                           .completions = {{"batch.v1.Job", typed<complete_job>}}},
              .cells = typed<job_cells>}},
            {"cronjobs", cron_job_rules()}};
}

}  // namespace kinds
