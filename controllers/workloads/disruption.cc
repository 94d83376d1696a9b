#include "controllers/workloads/disruption.h"

#include <algorithm>
#include <map>

#include "api/conditions.h"
#include "api/quantity.h"
#include "api/selector.h"
#include "api/status.h"
#include "api/util.h"
#include "base/planted_cluster.h"
#include "api/client/write_barrier.h"
#include "controllers/patches.h"
#include "controllers/selector_index.h"
#include "controllers/uncached.h"
#include "controllers/workloads/owner_scale.h"

namespace controllers {
namespace {

using api::core::Pod;
using api::policy::PodDisruptionBudget;
constexpr int kWorkers = 4;
// Before the key of a pod in the queue; names have no '|'.
constexpr std::string_view kPodKey = "pod|";

api::LabelSelector selector_of(const PodDisruptionBudget& budget) {
    // None selects nothing, an empty one all pods of the namespace.
    if (!budget.spec().has_selector()) return api::LabelSelector::nothing();
    auto selector = api::LabelSelector::from(budget.spec().selector());
    return selector ? std::move(*selector) : api::LabelSelector::nothing();
}

void say_allowed(PodDisruptionBudget* budget, const char* reason, const std::string& message) {
    auto* status = budget->mutable_status();
    const bool allowed = status->disruptionsallowed() > 0;
    auto* all = status->mutable_conditions();
    const auto it = std::find_if(all->begin(), all->end(),
                                 [](const auto& c) { return c.type() == "DisruptionAllowed"; });
    auto* condition = it == all->end() ? all->Add() : &*it;
    const char* value = allowed ? "True" : "False";
    if (condition->status() != value)
        *condition->mutable_lasttransitiontime() = api::to_time(api::wall_now());
    condition->set_type("DisruptionAllowed");
    condition->set_status(value);
    condition->set_reason(reason);
    condition->set_message(message);
    condition->set_observedgeneration(status->observedgeneration());
}

// When the mark of an eviction that does not come is to be taken back; none for a pod without one.
std::optional<WallTime> stale_at(const Pod& pod) {
    const auto* mark = pod_condition(pod, "DisruptionTarget");
    // A kubelet may take its time.
    if (mark == nullptr || mark->status() != "True" || api::is_deleting(pod) ||
        api::is_terminal(pod) || mark->reason() == "TerminationByKubelet")
        return std::nullopt;
    return api::from_time(mark->lasttransitiontime()) + kDisruptionTimeout;
}

class Disruption final : public api::Controller {
  public:
    Disruption(base::Loop& loop, std::shared_ptr<api::Client> client, api::Informers& informers,
               api::EventRecorder& events)
        : Controller("disruption-controller", loop, kWorkers),
          client_(client),
          budgets_(informers.of<PodDisruptionBudget>()),
          pods_(informers.of<Pod>()),
          members_(pods_),
          scales_(client, informers),
          events_(events) {
        budgets_.on_change([this](const api::ObjectPtr& before, const api::ObjectPtr& now) {
            const std::string key = api::key_of(now != nullptr ? *now : *before);
            if (now == nullptr)
                members_.erase(key);
            else
                members_.set(key, selector_of(api::as<PodDisruptionBudget>(*now)));
            if (is_status_only(before, now))
                queue().add_batched(key, members_.cost_of(key));
            else
                queue().add(key);
        });
        pods_.on_change([this](const auto& before, const auto& now) { on_pod(before, now); });
        for (auto* workloads : scales_.caches())
            workloads->on_change(std::bind_front(&Disruption::on_workload, this));
    }

  private:
    // A scale can change without any change of a pod, for example when a quota is exhausted.
    void on_workload(const api::ObjectPtr& before, const api::ObjectPtr& now) {
        const auto& meta = api::meta_of(now != nullptr ? *now : *before);
        const auto controller_uid = [](const api::Message& object) {
            const auto* owner = api::controller_of(object);
            return owner != nullptr ? owner->uid() : std::string();
        };
        if (before != nullptr && now != nullptr &&
            api::meta_of(*before).generation() == meta.generation() &&
            controller_uid(*before) == controller_uid(*now))
            return;
        if (const auto readers = readers_.extract(meta.uid()))
            for (const auto& key : readers.mapped())
                queue().add_batched(key, members_.cost_of(key));
    }

    void on_pod(const api::ObjectPtr& before, const api::ObjectPtr& now) {
        const auto budgets = members_.on_change(before, now);
        for (const auto& key : budgets)
            queue().add_batched(key, members_.cost_of(key));
        if (now == nullptr) return;
        if (before == nullptr && budgets.size() > 1)
            events_.warning(*now, "MultiplePodDisruptionBudgets",
                            fmt::format("Pod \"{}\"/\"{}\" matches multiple PodDisruptionBudgets.  "
                                        "Chose \"{}\" arbitrarily.",
                                        api::meta_of(*now).namespace_(), api::meta_of(*now).name(),
                                        api::split_key(*budgets.begin()).name));
        if (const auto stale = stale_at(api::as<Pod>(*now)))
            queue().add_after(std::string(kPodKey) + api::key_of(*now),
                              std::max(std::chrono::ceil<base::Millis>(*stale - api::wall_now()),
                                       base::Millis(0)));
    }

    base::Task<void> reconcile(std::string key) override {
        if (key.starts_with(kPodKey)) co_return co_await unmark(key.substr(kPodKey.size()));
        const auto budget = budgets_.get_as<PodDisruptionBudget>(key);
        if (budget == nullptr) co_return base::Status();
        auto kept = co_await keep(key, budget);
        if (kept || api::is_conflict(kept.error()) || api::is_not_found(kept.error()) ||
            kept.error().code == base::Code::kCancelled)
            co_return kept;
        CO_TRY_VOID(co_await fail_safe(budget, kept.error().message));
        co_return kept;
    }

    base::Task<void> keep(std::string key, api::Ptr<PodDisruptionBudget> budget) {
        const Pods pods = api::Informer::all_as<Pod>(members_.of(key));
        if (pods.empty()) events_.normal(*budget, "NoPods", "No matching pods found");
        std::int32_t expected = 0;
        if (needs_scale(*budget)) {
            auto counted = co_await count_expected(budget, pods);
            if (!counted) {
                events_.warning(
                    *budget, "CalculateExpectedPodCountFailed",
                    "Failed to calculate the number of expected pods: " + counted.error().message);
                // A controller that is gone is no budget that is gone.
                co_return base::Error(base::Code::kInternal, counted.error().message);
            }
            expected = *counted;
        }
        const auto now = api::wall_now();
        CO_TRY(auto found, disruption_status(*budget, pods, expected, now));
        for (const auto& pod : found.not_deleted)
            events_.warning(
                *pod, "NotDeleted",
                fmt::format("Pod was expected by PDB {} to be deleted but it wasn't", key));
        if (found.again)
            queue().add_after(key, std::chrono::ceil<base::Millis>(*found.again - now));
        auto next = api::copy(*budget);
        *next->mutable_status() = std::move(found.status);
        say_allowed(next.get(),
                    next->status().disruptionsallowed() > 0 ? "SufficientPods" : "InsufficientPods",
                    "");
        co_return co_await write(budget, std::move(next));
    }

    // The sum of what the controllers of the pods want.
    base::Task<std::int32_t> count_expected(api::Ptr<PodDisruptionBudget> budget, Pods pods) {
        std::map<std::string, api::meta::OwnerReference> owners;
        bool unmanaged = false;
        for (const auto& pod : pods) {
            const auto* owner = api::controller_of(*pod);
            unmanaged = unmanaged || owner == nullptr;
            if (owner != nullptr) owners.try_emplace(owner->uid(), *owner);
        }
        std::map<std::string, std::int32_t> scales;
        for (const auto& [uid, owner] : owners) {
            CO_TRY(const auto scale,
                   co_await scales_.of(owner, std::string(budget->metadata().namespace_())));
            scales[scale.uid] = scale.replicas;
            if (!scale.is_cached) recheck_uncached(queue(), api::key_of(*budget));
            if (const auto& version = owner.apiversion(); version == "v1" ||
                                                          version.starts_with("apps/") ||
                                                          version.starts_with("extensions/"))
                for (const auto& read : {uid, scale.uid})
                    readers_[read].insert(api::key_of(*budget));
        }
        if (unmanaged)
            events_.warning(
                *budget, "UnmanagedPods",
                "Pods selected by this PodDisruptionBudget (selector: " +
                    selector_of(*budget).to_string() +
                    ") were found to be unmanaged. As a result, the status of the PDB cannot be "
                    "calculated correctly, which may result in undefined behavior. To account for "
                    "these pods please set \".spec.minAvailable\" field of the PDB to an integer "
                    "value.");
        std::int64_t sum = 0;
        for (const auto& [uid, replicas] : scales)
            sum += replicas;
        co_return static_cast<std::int32_t>(std::clamp<std::int64_t>(sum, 0, INT32_MAX));
    }

    // Nothing may go while it is not known what may.
    base::Task<void> fail_safe(api::Ptr<PodDisruptionBudget> budget, std::string why) {
        auto next = api::copy(*budget);
        next->mutable_status()->set_disruptionsallowed(0);
        say_allowed(next.get(), "SyncFailed", why);
        co_return co_await write(budget, std::move(next));
    }

    base::Task<void> write(api::Ptr<PodDisruptionBudget> budget,
                           std::shared_ptr<PodDisruptionBudget> next) {
        if (api::equivalent(next->status(), budget->status())) co_return base::Status();
        CO_TRY(const auto written,
               co_await client_->update_status<PodDisruptionBudget>(std::move(next)));
        budgets_.barrier().wrote(queue(), api::key_of(*budget), *written);
        co_return base::Status();
    }

    base::Task<void> unmark(std::string key) {
        const auto pod = pods_.get_as<Pod>(key);
        const auto stale = pod == nullptr ? std::nullopt : stale_at(*pod);
        if (!stale) co_return base::Status();
        const auto left = std::chrono::ceil<base::Millis>(*stale - api::wall_now());
        if (left > base::Millis(0)) {
            queue().add_after(std::string(kPodKey) + key, left);
            co_return base::Status();
        }
        auto next = api::copy(*pod);
        api::set_condition(next->mutable_status()->mutable_conditions(), "DisruptionTarget",
                           "False", "", "", api::wall_now());
        CO_TRY_VOID(co_await patch_conditions(client_, *next));
        co_return base::Status();
    }

    std::shared_ptr<api::Client> client_;
    api::Informer& budgets_;
    api::Informer& pods_;
    Members members_;
    OwnerScales scales_;
    // By UID: the PDBs that have read a built-in workload's scale since its last change.
    std::map<std::string, std::set<std::string>> readers_;
    api::EventRecorder& events_;
};

}  // namespace

bool needs_scale(const PodDisruptionBudget& budget) {
    return budget.spec().has_maxunavailable() ||
           (budget.spec().has_minavailable() && budget.spec().minavailable().type() != 0);
}

base::Result<DisruptionStatus> disruption_status(const PodDisruptionBudget& budget,
                                                 const Pods& pods, std::int32_t expected,
                                                 WallTime now) {
    DisruptionStatus out;
    const auto& spec = budget.spec();
    std::int32_t desired = 0;
    if (spec.has_maxunavailable()) {
        TRY(const auto may_lack, api::scaled_value(spec.maxunavailable(), expected, true));
        desired = std::max(0, expected - may_lack);
    } else if (needs_scale(budget)) {
        TRY(desired, api::scaled_value(spec.minavailable(), expected, true));
    } else if (spec.has_minavailable()) {
        desired = spec.minavailable().intval();
        expected = static_cast<std::int32_t>(pods.size());
    }
    auto& status = out.status;
    status = budget.status();
    status.clear_disruptedpods();
    std::int32_t healthy = 0;
    for (const auto& pod : pods) {
        if (api::is_deleting(*pod)) continue;
        const auto evicted = budget.status().disruptedpods().find(pod->metadata().name());
        if (evicted != budget.status().disruptedpods().end()) {
            const auto due = api::from_time(evicted->second) + kDisruptionTimeout;
            if (due > now && !PLANTED("budget-forgets-eviction")) {
                (*status.mutable_disruptedpods())[evicted->first] = evicted->second;
                out.again = out.again ? std::min(*out.again, due) : due;
                continue;
            }
            out.not_deleted.push_back(pod);
        }
        if (is_ready(*pod)) ++healthy;
    }
    status.set_expectedpods(expected);
    status.set_desiredhealthy(desired);
    status.set_currenthealthy(healthy);
    status.set_disruptionsallowed(expected > 0 ? std::max(0, healthy - desired) : 0);
    status.set_observedgeneration(budget.metadata().generation());
    return out;
}

std::unique_ptr<api::Controller> make_disruption(base::Loop& loop,
                                                 std::shared_ptr<api::Client> client,
                                                 api::Informers& informers,
                                                 api::EventRecorder& events) {
    return std::make_unique<Disruption>(loop, std::move(client), informers, events);
}

}  // namespace controllers
