#include "apiserver/admission/policies.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/status.h"
#include "apiserver/admission/review.h"
#include "apiserver/admission/seen_as.h"
#include "apiserver/audit/trail.h"

namespace apiserver {

namespace json = boost::json;

namespace {

// What all policies have to say to the audit log about one write.
class AuditNotes {
  public:
    void add(const ValidatingPolicy& policy, const Binding& binding, const Judgement& judgement) {
        constexpr std::size_t kMostFailures = 50;
        for (const auto& [key, value] : judgement.annotations)
            if (std::ranges::count(values_[key], value) == 0) values_[key].push_back(value);
        if (std::ranges::count(binding.actions, "Audit") == 0) return;
        for (const auto& one : judgement.objections)
            if (!one.denies_anyway && failures_.size() < kMostFailures)
                failures_.push_back(
                    json::object{{"message", one.message},
                                 {"policy", policy.name()},
                                 {"binding", binding.name},
                                 {"expressionIndex", one.expression},
                                 {"validationActions", json::value_from(binding.actions)}});
    }
    void tell(audit::Trail& trail) const {
        for (const auto& [key, values] : values_)
            trail.annotate(key, fmt::format("{}", fmt::join(values, ", ")));
        if (!failures_.empty())
            trail.annotate("validation.policy.admission.k8s.io/validation_failure",
                           api::json_text(failures_));
    }

  private:
    std::map<std::string, std::vector<std::string>> values_;
    json::array failures_;
};

}  // namespace

Judgement Policies::ask(const ValidatingPolicy& policy, const Binding& binding,
                        const AdmittedWrite& write, const WriteContext& context,
                        AccessChecks& checks) const {
    Judgement out;
    const auto fail = [&](const std::string& why) {
        if (!policy.ignores_failure())
            out.objections.push_back({.message = why, .denies_anyway = true});
        return out;
    };
    const auto shown = wanted_as(registry_.caches(), policy, binding, write);
    if (!shown) return fail(shown.error().message);
    if (*shown == nullptr) return {};
    const auto all = parameters_of(registry_.caches(), policy, binding, write);
    if (!all) return fail(all.error().message);
    const json::value request = review_request(write, **shown, context);
    const WriteAccess access = access_of(checks, write, context);
    const json::value ns = namespace_of(registry_.caches(), write);
    for (const auto& params : *all)
        policy.judge({request.at("object"), request.at("oldObject"), request, params, ns, access},
                     &out);
    return out;
}

base::Task<void> Policies::judge(AdmittedWrite write, const WriteContext& context) {
    if (is_exempt(write)) co_return base::Status();
    const auto all = bound_.current();
    base::Status outcome;
    AuditNotes notes;
    for (const auto& [policy, binding] : *all) {
        CO_TRY(const AdmittedWrite seen,
               co_await seen_as(write, policy->filter().wanted_as(write), registry_.converter()));
        const auto has = [&actions = binding.actions](std::string_view action) {
            return std::find(actions.begin(), actions.end(), action) != actions.end();
        };
        AccessChecks checks(registry_.authorizer());
        const auto evaluate = [&, &p = *policy, &b = binding] {
            return ask(p, b, seen, context, checks);
        };
        const Judgement judgement = co_await checks.run(evaluate);
        notes.add(*policy, binding, judgement);
        for (const auto& one : judgement.objections) {
            if (has("Warn") && !one.denies_anyway && context.warnings != nullptr)
                context.warnings->push_back(fmt::format(
                    "Validation failed for ValidatingAdmissionPolicy '{}' with binding '{}': {}",
                    policy->name(), binding.name, one.message));
            if (outcome && (has("Deny") || one.denies_anyway))
                outcome = denied(
                    write,
                    fmt::format(
                        "ValidatingAdmissionPolicy '{}' with binding '{}' denied request: {}",
                        policy->name(), binding.name, one.message),
                    one.reason);
        }
    }
    if (context.trail != nullptr) notes.tell(*context.trail);
    co_return outcome;
}

}  // namespace apiserver
