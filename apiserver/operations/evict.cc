#include "apiserver/operations/evict.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/conditions.h"
#include "api/pod.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/proto/policy_v1.pb.h"
#include "api/selector.h"
#include "api/status.h"
#include "apiserver/admission/admission.h"
#include "apiserver/registry/identity.h"
#include "base/clock.h"

namespace apiserver {

namespace core = api::core;

namespace {

using api::policy::PodDisruptionBudget;

constexpr const char* kViolation =
    "Cannot evict pod as it would violate the pod's disruption budget.";

// The only rejection with Retry-After, which makes client-go retry without telling its caller.
base::Error budget_is_stale(const std::string& name) {
    return api::too_many_requests(
        kViolation, 10,
        "The disruption budget " + name + " is still being processed by the server.");
}

std::string why_refused(const PodDisruptionBudget& budget) {
    const auto& status = budget.status();
    const std::string not_now = "does not allow evicting pods currently";
    const auto stated = std::ranges::find_if(status.conditions(), [](const auto& c) {
        return c.type() == "DisruptionAllowed" && c.status() == "False" && !c.message().empty();
    });
    const bool is_stated = stated != status.conditions().end();
    if (is_stated && stated->reason() == "SyncFailed")
        return not_now + " because it failed sync: " + stated->message();
    if (status.currenthealthy() <= status.desiredhealthy())
        return fmt::format("needs {} healthy pods and has {} currently", status.desiredhealthy(),
                           status.currenthealthy());
    return is_stated ? fmt::format("{} ({}): {}", not_now, stated->reason(), stated->message())
                     : not_now;
}

// A pod that is not ready may go without the budget's word: always, or where enough others are.
bool may_go_unready(const PodDisruptionBudget& budget) {
    const auto& status = budget.status();
    return budget.spec().unhealthypodevictionpolicy() == "AlwaysAllow" ||
           (status.desiredhealthy() > 0 && status.currenthealthy() >= status.desiredhealthy());
}

// The budget with one disruption less, that of `pod`.
Registry::Transform take_from_budget(std::string pod) {
    return [pod](const api::Message& current) -> base::Result<std::unique_ptr<api::Message>> {
        constexpr std::size_t kMostUnconfirmed = 2000;
        const auto& budget = api::as<PodDisruptionBudget>(current);
        const auto& status = budget.status();
        const std::string& name = budget.metadata().name();
        if (status.observedgeneration() < budget.metadata().generation())
            return budget_is_stale(name);
        if (status.disruptedpods().size() > kMostUnconfirmed)
            return api::forbidden(api::resource_of<PodDisruptionBudget>().qualified(), name,
                                  "DisruptedPods map too big - too many evictions not confirmed by "
                                  "PDB controller");
        if (status.disruptionsallowed() <= 0)
            return api::too_many_requests(
                kViolation, 0, "The disruption budget " + name + " " + why_refused(budget));
        auto out = api::clone(current);
        auto* next = static_cast<PodDisruptionBudget*>(out.get());
        const auto now = base::system_now();
        if (status.disruptionsallowed() == 1) {
            auto* conditions = next->mutable_status()->mutable_conditions();
            api::set_condition(conditions, "DisruptionAllowed", "False", "InsufficientPods", "",
                               now);
            for (auto& condition : *conditions)
                if (condition.type() == "DisruptionAllowed")
                    condition.set_observedgeneration(status.observedgeneration());
        }
        next->mutable_status()->set_disruptionsallowed(status.disruptionsallowed() - 1);
        (*next->mutable_status()->mutable_disruptedpods())[pod] = api::to_time(now);
        next->mutable_metadata()->clear_resourceversion();
        return out;
    };
}

// Sets the DisruptionTarget condition, which Jobs' pod failure policies match on.
Registry::Transform mark_evicted(const api::DeleteOptions& options) {
    return [options](const api::Message& current) -> base::Result<std::unique_ptr<api::Message>> {
        TRY_VOID(check_preconditions(api::resource_of<core::Pod>(), api::meta_of(current),
                                     options.uid, options.resource_version));
        auto out = api::clone(current);
        auto* pod = static_cast<core::Pod*>(out.get());
        api::set_condition(pod->mutable_status()->mutable_conditions(), "DisruptionTarget", "True",
                           "EvictionByEvictionAPI", "Eviction API: evicting",
                           base::system_now());
        pod->mutable_metadata()->clear_resourceversion();
        return out;
    };
}

// Both steps are subject to the preconditions in `options`.
base::Task<void> mark_and_delete(Registry& registry, api::Ptr<core::Pod> pod, RemoveOptions options,
                                 WriteContext context) {
    const auto& pods = api::resource_of<core::Pod>();
    const auto& m = pod->metadata();
    if (!options.dry_run) {
        Registry::Transform mark = mark_evicted(options.options);
        CO_TRY(const auto marked, co_await registry.update(pods, m.namespace_(), m.name(), "status",
                                                           std::move(mark), context));
        if (auto& version = options.options.resource_version; !version.empty())
            version = api::meta_of(*marked).resourceversion();
    }
    CO_TRY_VOID(
        co_await registry.remove(pods, m.namespace_(), m.name(), std::move(options), context));
    co_return base::Status();
}

// The budget that selects the pod; null when none does.
base::Result<api::Ptr<PodDisruptionBudget>> budget_of(Registry& registry, const core::Pod& pod) {
    const auto& budgets = api::resource_of<PodDisruptionBudget>();
    std::vector<api::Ptr<PodDisruptionBudget>> matching;
    const ObjectCache& cache = registry.caches().of(budgets);
    const std::string prefix = budgets.storage_key(pod.metadata().namespace_(), "");
    TRY_VOID(cache.check_decodable(prefix));
    cache.for_each(prefix, [&](const CachedPtr& cached) {
        auto budget = api::as<PodDisruptionBudget>(cached->object());
        const auto selector = api::LabelSelector::from(budget->spec().selector());
        if (budget->spec().has_selector() && selector && selector->matches(pod.metadata().labels()))
            matching.push_back(std::move(budget));
        return true;
    });
    if (matching.size() > 1)
        return base::internal_error(
            "This pod has more than one PodDisruptionBudget, which the eviction subresource does "
            "not support.");
    return matching.empty() ? nullptr : matching[0];
}

// Conflict if the pod changed after it was found to be exempt from its budget as Pending.
base::Task<void> try_eviction(Registry& registry, api::Ptr<core::Pod> pod, RemoveOptions options,
                              WriteContext context) {
    const auto& m = pod->metadata();
    // An eviction that names another pod by UID or version must not use up the budget.
    CO_TRY_VOID(check_preconditions(api::resource_of<core::Pod>(), m, options.options.uid,
                                    options.options.resource_version));
    const std::string& phase = pod->status().phase();
    if (api::is_terminal(*pod) || api::is_deleting(*pod))
        co_return co_await mark_and_delete(registry, pod, std::move(options), context);

    // An exemption holds only for the version of the pod that earned it.
    RemoveOptions exempt = options;
    exempt.options.resource_version = m.resourceversion();
    if (phase == "Pending")
        co_return co_await mark_and_delete(registry, pod, std::move(exempt), context);
    CO_TRY(const auto budget, budget_of(registry, *pod));
    if (budget != nullptr && !api::is_condition_true(pod->status().conditions(), "Ready") &&
        may_go_unready(*budget)) {
        auto done = co_await mark_and_delete(registry, pod, std::move(exempt), context);
        if (!done && api::is_conflict(done.error()) && options.options.resource_version.empty())
            co_return budget_is_stale(budget->metadata().name());
        co_return done;
    }
    const auto& budgets = api::resource_of<PodDisruptionBudget>();
    if (budget != nullptr && context.dry_run)
        CO_TRY_VOID(co_await registry.update(budgets, m.namespace_(), budget->metadata().name(),
                                             "status", take_from_budget(m.name()), context));
    if (budget != nullptr && !context.dry_run)
        CO_TRY_VOID(co_await registry.update_status_shared(
            budgets, m.namespace_(), budget->metadata().name(), take_from_budget(m.name())));
    co_return co_await mark_and_delete(registry, pod, std::move(options), context);
}

}  // namespace

base::Task<void> evict_pod(Registry& registry, std::string namespace_name, std::string name,
                           api::ObjectPtr object, WriteContext context) {
    const auto eviction = api::copy(api::as<api::policy::Eviction>(*object));
    const auto& pods = api::resource_of<core::Pod>();
    const auto asks_dry_run = [&eviction] {
        const auto& values = eviction->deleteoptions().dryrun();
        return !values.empty() && values[0] == "All";
    };
    context.dry_run = context.dry_run || asks_dry_run();
    const AdmittedWrite request{&pods,          "eviction", "CREATE", name,
                                namespace_name, eviction,   nullptr};
    CO_TRY_VOID(co_await registry.admission().admit_request(request, context));
    context.dry_run = context.dry_run || asks_dry_run();
    CO_TRY_VOID(co_await registry.admission().confirm_request(request, context));
    // Only the Eviction is admitted as the user's request; what follows is the server's own work.
    context.user = WriteContext::own().user;
    context.is_own = true;
    RemoveOptions options;
    const auto& wanted = eviction->deleteoptions();
    if (wanted.has_graceperiodseconds())
        options.options.grace_period_seconds = wanted.graceperiodseconds();
    options.options.uid = wanted.preconditions().uid();
    options.options.resource_version = wanted.preconditions().resourceversion();
    options.options.propagation_policy = wanted.propagationpolicy();
    options.dry_run = context.dry_run;
    constexpr int kAttempts = 20;
    for (int attempt = 1;; ++attempt) {
        CO_TRY(const CachedPtr found, co_await registry.get(pods, namespace_name, name));
        const auto pod = api::as<core::Pod>(found->object());
        auto done = co_await try_eviction(registry, pod, options, context);
        const bool retry = !done && api::is_conflict(done.error()) && attempt < kAttempts &&
                           pod->status().phase() == "Pending" &&
                           options.options.resource_version.empty();
        if (!retry) co_return done;
    }
}

}  // namespace apiserver
