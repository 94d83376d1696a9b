#include "apiserver/admission/policies.h"

#include <fmt/format.h>

#include <algorithm>
#include <boost/json/value_from.hpp>

#include "api/status.h"
#include "apiserver/admission/admission.h"
#include "apiserver/admission/review.h"
#include "apiserver/admission/seen_as.h"
#include "apiserver/audit/trail.h"
#include "apiserver/registry/cel_runner.h"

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

base::Task<Judgement> Policies::ask(const ValidatingPolicy& policy, const Binding& binding,
                                    AdmittedWrite write, const WriteContext& context) {
    const auto failed = [&policy](const base::Error& error) {
        Judgement out;
        if (!policy.ignores_failure())
            out.objections.push_back({.message = error.message, .denies_anyway = true});
        return out;
    };
    const auto shown = wanted_as(registry_.caches(), policy, binding, write);
    if (!shown) co_return failed(shown.error());
    if (*shown == nullptr) co_return Judgement();
    const auto all = co_await parameters_of(registry_, policy, binding, write);
    if (!all) co_return failed(all.error());
    CO_TRY(write, co_await seen_as(write, *shown, registry_.converter()));
    const json::value request = review_request(write, **shown, context);
    const json::value ns = namespace_of(registry_.caches(), write);
    AccessChecks checks(registry_.authorizer());
    const WriteAccess access = access_of(checks, write, context);
    Judgement out;
    const auto evaluate = [&](const api::ResourceInfo*) {
        out = {};
        for (const auto& params : *all)
            policy.judge(
                {request.at("object"), request.at("oldObject"), request, params, ns, access}, &out);
    };
    CO_TRY_VOID(co_await registry_.cel().run(context.user, nullptr, &checks, evaluate));
    if (base::turn_is_over()) co_await base::yield();
    co_return out;
}

base::Task<void> Policies::judge(AdmittedWrite write, const WriteContext& context) {
    if (is_exempt_from_policies(write, true)) co_return base::Status();
    const auto all = bound_.current(registry_.admission().static_objects());
    base::Status outcome;
    AuditNotes notes;
    for (const auto& [policy, binding] : *all) {
        if (is_exempt_from_policies(write, binding.is_static)) continue;
        CO_TRY(const Judgement judgement, co_await ask(*policy, binding, write, context));
        const auto has = [&actions = binding.actions](std::string_view action) {
            return std::find(actions.begin(), actions.end(), action) != actions.end();
        };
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
