#include "controllers/workloads/job_pods.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/ascii.h"
#include "base/later.h"

namespace controllers {
namespace {

using api::batch::Job;
using api::core::Pod;

// What a generated name has room for beside its random letters.
constexpr std::size_t kMaxGeneratedBase = 58;
constexpr const char* kIndexVariable = "JOB_COMPLETION_INDEX";

std::int64_t number(std::string_view text, std::int64_t otherwise) {
    return base::parse_number<std::int64_t>(text).value_or(otherwise);
}

struct Exit {
    std::string container;
    int code = 0;
};

// The first container that ended in a way that the rule names; those of the pod before those of its
// beginning.
std::optional<Exit> matching_exit(const api::batch::PodFailurePolicyOnExitCodesRequirement& rule,
                                  const Pod& pod) {
    for (const auto* all :
         {&pod.status().containerstatuses(), &pod.status().initcontainerstatuses()})
        for (const auto& status : *all) {
            const bool named = !rule.has_containername() || rule.containername() == status.name();
            const int code = status.state().terminated().exitcode();
            if (!named || !status.state().has_terminated() || code == 0) continue;
            const bool listed =
                std::find(rule.values().begin(), rule.values().end(), code) != rule.values().end();
            if (listed == (rule.operator_() == "In")) return Exit{status.name(), code};
        }
    return std::nullopt;
}

const api::core::PodCondition* matching_condition(const api::batch::PodFailurePolicyRule& rule,
                                                  const Pod& pod) {
    for (const auto& condition : pod.status().conditions())
        for (const auto& wanted : rule.onpodconditions())
            if (condition.type() == wanted.type() && condition.status() == wanted.status())
                return &condition;
    return nullptr;
}

// The containers of the pod learn their index, unless they say something of that name.
template <class Containers>
void tell_index(Containers* containers) {
    for (auto& container : *containers) {
        const auto& env = container.env();
        if (std::any_of(env.begin(), env.end(),
                        [](const auto& variable) { return variable.name() == kIndexVariable; }))
            continue;
        auto* variable = container.add_env();
        variable->set_name(kIndexVariable);
        auto* field = variable->mutable_valuefrom()->mutable_fieldref();
        field->set_apiversion("v1");
        field->set_fieldpath(fmt::format("metadata.labels['{}']", kCompletionIndex));
    }
}

}  // namespace

bool is_indexed(const Job& job) {
    return job.spec().completionmode() == "Indexed";
}

bool replaces_ended_only(const Job& job) {
    return job.spec().podreplacementpolicy() == "Failed" || job.spec().has_podfailurepolicy();
}

std::optional<std::int64_t> completion_index(const Job& job, const Pod& pod) {
    const auto index = number(api::annotation(pod, kCompletionIndex), -1);
    if (index < 0 || index >= job.spec().completions()) return std::nullopt;
    return index;
}

bool has_succeeded(const Pod& pod) {
    return pod.status().phase() == "Succeeded";
}

bool has_failed(const Job& job, const Pod& pod) {
    if (pod.status().phase() == "Failed") return true;
    return !replaces_ended_only(job) && api::is_deleting(pod) && !has_succeeded(pod);
}

WallTime end_of_pod(const Pod& pod) {
    WallTime last{};
    bool all_ended = !pod.status().containerstatuses().empty();
    const auto look = [&](const auto& status) {
        if (status.state().terminated().has_finishedat())
            last = std::max(last, api::from_time(status.state().terminated().finishedat()));
        else
            all_ended = false;
    };
    for (const auto& status : pod.status().containerstatuses())
        look(status);
    for (const auto& container : pod.spec().initcontainers())
        if (container.restartpolicy() == "Always")
            for (const auto& status : pod.status().initcontainerstatuses())
                if (status.name() == container.name()) look(status);
    if (all_ended) return last;
    const auto* ready = pod_condition(pod, "Ready");
    if (ready != nullptr && ready->status() == "False" && ready->has_lasttransitiontime())
        return api::from_time(ready->lasttransitiontime());
    const auto& m = pod.metadata();
    if (m.has_deletiontimestamp())
        return base::later(api::from_time(m.deletiontimestamp()),
                           -std::chrono::seconds(m.deletiongraceperiodseconds()));
    return api::from_time(m.creationtimestamp());
}

FailureVerdict judge_failure(const Job& job, const Pod& pod) {
    const std::string name = api::key_of(pod);
    for (int i = 0; i < job.spec().podfailurepolicy().rules_size(); ++i) {
        const auto& rule = job.spec().podfailurepolicy().rules(i);
        if (rule.has_onexitcodes()) {
            if (const auto exit = matching_exit(rule.onexitcodes(), pod))
                return {rule.action(),
                        fmt::format("Container {} for pod {} failed with exit code {} matching {} "
                                    "rule at index {}",
                                    exit->container, name, exit->code, rule.action(), i)};
        } else if (const auto* condition = matching_condition(rule, pod)) {
            return {rule.action(), fmt::format("Pod {} has condition {} matching {} rule at index "
                                               "{}",
                                               name, condition->type(), rule.action(), i)};
        }
    }
    return {};
}

bool counts_as_failure(const Job& job, const Pod& pod) {
    return !job.spec().has_podfailurepolicy() || judge_failure(job, pod).action != "Ignore";
}

bool is_stopped_with_job(const Job& job, const Pod& pod) {
    const auto is_outcome = [](const api::batch::JobCondition& c) {
        return (c.type() == "SuccessCriteriaMet" || c.type() == "FailureTarget") &&
               c.status() == "True";
    };
    return api::is_deleting(pod) && std::ranges::any_of(job.status().conditions(), is_outcome);
}

int failures_before(const Pod& pod, const char* which) {
    // Anybody who may edit the pod can change the annotation. Two counts and one more fit an int.
    return static_cast<int>(
        std::clamp<std::int64_t>(number(api::annotation(pod, which), 0), 0, INT32_MAX / 2));
}

bool fails_its_index(const Job& job, const Pod& pod) {
    const auto action =
        job.spec().has_podfailurepolicy() ? judge_failure(job, pod).action : std::string();
    if (action == "FailIndex") return true;
    return action != "Ignore" && failures_before(pod) >= job.spec().backofflimitperindex();
}

std::string success_of(const Job& job, const base::IndexSet& succeeded) {
    if (succeeded.empty()) return {};
    for (int i = 0; i < job.spec().successpolicy().rules_size(); ++i) {
        const auto& rule = job.spec().successpolicy().rules(i);
        std::int64_t have = succeeded.size();
        std::int64_t wanted = rule.succeededcount();
        if (rule.has_succeededindexes()) {
            const auto named = base::IndexSet::parse(rule.succeededindexes());
            if (!named) continue;
            have = succeeded.common(*named);
            if (!rule.has_succeededcount()) wanted = named->size();
        }
        if (have >= wanted) return fmt::format("Matched rules at index {}", i);
    }
    return {};
}

std::shared_ptr<Pod> job_pod(const Job& job, std::optional<std::int64_t> index, const Pod* last) {
    auto pod = pod_from_template(job.spec().template_(), job);
    auto* m = pod->mutable_metadata();
    if (!api::has_finalizer(*pod, kJobTracking)) m->add_finalizers(kJobTracking);
    if (!index) return pod;
    const std::string number_text = std::to_string(*index);
    const std::string suffix = "-" + number_text + "-";
    m->set_generatename(job.metadata().name().substr(0, kMaxGeneratedBase - suffix.size()) +
                        suffix);
    (*m->mutable_labels())[kCompletionIndex] = number_text;
    auto& annotations = *m->mutable_annotations();
    annotations[kCompletionIndex] = number_text;
    pod->mutable_spec()->set_hostname(job.metadata().name() + "-" + number_text);
    tell_index(pod->mutable_spec()->mutable_initcontainers());
    tell_index(pod->mutable_spec()->mutable_containers());
    if (!job.spec().has_backofflimitperindex()) return pod;
    int failures = 0;
    int ignored = 0;
    if (last != nullptr) {
        failures = failures_before(*last);
        ignored = failures_before(*last, kIgnoredFailures);
        ++(counts_as_failure(job, *last) ? failures : ignored);
    }
    annotations[kIndexFailures] = std::to_string(failures);
    if (ignored > 0) annotations[kIgnoredFailures] = std::to_string(ignored);
    return pod;
}

}  // namespace controllers
