#include "apiserver/admission/mutating_policies.h"

#include <fmt/format.h>

#include "api/codec/json_equal.h"
#include "api/util.h"
#include "apiserver/admission/admission.h"
#include "apiserver/admission/changed.h"
#include "apiserver/admission/review.h"
#include "apiserver/admission/seen_as.h"
#include "apiserver/registry/cel_runner.h"
#include "api/kinds/kind_rules.h"
#include "api/schema/apply/message_types.h"

namespace apiserver {

namespace json = boost::json;

base::Task<bool> MutatingPolicies::mutate_by(const MutatingPolicy& policy, const Binding& binding,
                                             AdmittedWrite write, const WriteContext& context) {
    const auto wanted = wanted_as(registry_.caches(), policy, binding, write);
    if (wanted && *wanted == nullptr) co_return false;
    base::Result<std::vector<json::value>> all = std::vector<json::value>();
    if (wanted)
        all = co_await parameters_of(registry_, policy, binding, write);
    else
        all = wanted.error();
    if (!all) {
        if (policy.ignores_failure()) co_return false;
        co_return all.error();
    }
    const api::ResourceInfo& shown = **wanted;
    CO_TRY(const AdmittedWrite seen, co_await seen_as(write, &shown, registry_.converter()));
    const json::value request = review_request(seen, shown, context);
    const json::value ns = namespace_of(registry_.caches(), write);
    AccessChecks checks(registry_.authorizer());
    const WriteAccess access = access_of(checks, write, context);
    const json::value before = object_json(seen, shown);
    const bool is_stored = !is_request(write);
    json::value object = before;
    for (const auto& params : *all) {
        base::Result<json::value> changed = json::value();
        const auto evaluate = [&](const api::ResourceInfo* resource) {
            const api::apply::Type& type = is_stored
                                               ? kinds::rules_of(*resource).type(*resource)
                                               : api::apply::type_of(write.object->GetDescriptor());
            const auto complete = [&](const json::value& mutated) -> base::Result<json::value> {
                AdmittedWrite scratch = seen;
                scratch.object = api::clone(*seen.object);
                TRY_VOID(take_object(mutated, *resource, scratch));
                return object_json(scratch, *resource);
            };
            changed = policy.changed({object, request.at("oldObject"), request, params, ns, access},
                                     type, complete);
        };
        CO_TRY_VOID(co_await registry_.cel().run(context.user, &shown, &checks, evaluate));
        CO_TRY(object, std::move(changed));
        if (base::turn_is_over()) co_await base::yield();
    }
    if (api::json_equal(object, before)) co_return false;
    CO_TRY_VOID(take_object(object, shown, seen));
    if (seen.object != write.object) {
        CO_TRY(const auto back,
               co_await registry_.converter().convert(seen.object, shown, *write.asked));
        write.replace_object(*back);
    }
    co_return true;
}

base::Task<bool> MutatingPolicies::mutate(AdmittedWrite write, Round* round,
                                          const WriteContext& context) {
    if (is_exempt_from_policies(write, true) || write.object == nullptr) co_return false;
    const auto all = bound_.current(registry_.admission().static_objects());
    if (all->empty()) co_return false;
    // Others have changed nothing since.
    if (round->is_second && round->left_as == api::stable_bytes(*write.object)) co_return false;
    bool again = false;
    bool has_changed = false;
    for (const auto& [policy, binding] : *all) {
        if (is_exempt_from_policies(write, binding.is_static)) continue;
        if (round->is_second && !round->asked.contains(binding.name)) continue;
        const auto changed = co_await mutate_by(*policy, binding, write, context);
        if (!changed)
            co_return denied(write,
                             fmt::format("policy '{}' with binding '{}' denied request: {}",
                                         policy->name(), binding.name, changed.error().message),
                             "Invalid");
        has_changed = has_changed || *changed;
        again = again || (*changed && !round->asked.empty());
        if (policy->is_reinvoked()) round->asked.insert(binding.name);
    }
    const bool first = !std::exchange(round->is_second, true);
    // Those that were asked before the last change see it in a second round.
    round->left_as = again ? "" : api::stable_bytes(*write.object);
    // So do the built-in plugins.
    co_return (has_changed && first);
}

}  // namespace apiserver
