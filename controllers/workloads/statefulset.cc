#include "controllers/workloads/statefulset.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/status.h"
#include "api/util.h"
#include "base/planted_cluster.h"
#include "api/client/batch.h"
#include "api/client/write_barrier.h"
#include "controllers/patches.h"
#include "controllers/workloads/copies.h"
#include "controllers/workloads/owned_pods.h"
#include "controllers/workloads/revisions.h"
#include "controllers/workloads/stateful_plan.h"

namespace controllers {
namespace {

using api::apps::StatefulSet;
using api::core::PersistentVolumeClaim;
using api::core::Pod;
using SetPtr = api::Ptr<StatefulSet>;
constexpr int kWorkers = 8;
constexpr base::Millis kClaimBatchPeriod{200};

constexpr std::string_view kByOwningSet = "statefulset";

// Kubernetes before 1.31 did not mark these references as controllers.
std::vector<std::string> owning_sets_of(const api::Message& claim) {
    std::vector<std::string> out;
    for (const auto& owner : api::meta_of(claim).ownerreferences())
        if (owner.kind() == "StatefulSet") out.push_back(owner.uid());
    return out;
}

std::string owner_uids_of(const api::Message& object) {
    std::string out;
    for (const auto& owner : api::meta_of(object).ownerreferences())
        out += owner.uid();
    return out;
}

std::string text_of(const api::Message& set, const std::string& pod, bool made,
                    const base::Error* error) {
    const std::string what = fmt::format("{} Pod {} in StatefulSet {}", made ? "create" : "delete",
                                         pod, api::meta_of(set).name());
    return error == nullptr ? what + " successful" : what + " failed error: " + error->message;
}

OwnedPodsOptions rules() {
    OwnedPodsOptions out;
    out.may_adopt = [](const api::Message& set, const Pod& pod) {
        return ordinal_of(api::as<StatefulSet>(set), pod).has_value();
    };
    // Most of its time it waits for one pod: that should not be long.
    out.pods_per_milli = 100;
    out.text = text_of;
    return out;
}

base::Result<api::LabelSelector> selector_of(const StatefulSet& set) {
    return api::LabelSelector::from(set.spec().selector());
}

class StatefulSets final : public api::Controller {
  public:
    StatefulSets(base::Loop& loop, std::shared_ptr<api::Client> client, api::Informers& informers,
                 api::EventRecorder& events)
        : Controller("statefulset-controller", loop, kWorkers),
          client_(client),
          sets_(informers.of<StatefulSet>()),
          claims_(informers.of<PersistentVolumeClaim>()),
          events_(events),
          owned_(api::resource_of<StatefulSet>(), client, informers, events, queue(), rules()),
          revisions_(api::resource_of<StatefulSet>(), client, informers, queue()) {
        sets_.on_change([this](const auto& before, const auto& now) {
            const auto selector = now == nullptr
                                      ? base::Result<api::LabelSelector>(base::cancelled("gone"))
                                      : selector_of(api::as<StatefulSet>(*now));
            revisions_.on_owner(before, now, selector);
            owned_.on_owner(before, now, selector);
        });
        claims_.add_index(kByOwningSet, owning_sets_of);
        // The retention policy is applied to cached PVCs, which may arrive after their pods.
        claims_.on_change([this](const auto& before, const auto& now) {
            if (before == nullptr || now == nullptr ||
                owner_uids_of(*before) != owner_uids_of(*now))
                enqueue_sets_of(api::meta_of(now != nullptr ? *now : *before));
        });
    }

  private:
    // A PVC is named <template>-<set>-<ordinal>, and both names may contain dashes.
    void enqueue_sets_of(const api::meta::ObjectMeta& claim) {
        const std::string stem = claim.name().substr(0, claim.name().rfind('-'));
        for (auto at = stem.find('-'); at != std::string::npos; at = stem.find('-', at + 1))
            if (const auto key = api::key_of(claim.namespace_(), stem.substr(at + 1));
                sets_.get(key) != nullptr)
                queue().add_after(key, kClaimBatchPeriod);
    }

    base::Task<void> reconcile(std::string key) override;
    base::Task<void> act(std::string key, StatefulView view, RevisionHistory history);
    // Pods whose claims are there, too, answered in `step.create`.
    base::Task<void> prepare_claims(StatefulView view, StatefulStep* step);
    base::Task<void> make_claims(SetPtr set, int ordinal, bool for_new_pod);
    base::Task<void> repair(StatefulView view);
    base::Task<void> repair_one(SetPtr set, PodPtr pod);
    base::Task<void> clean_up(StatefulView view, RevisionHistory history);
    base::Task<void> report(StatefulView view, int collisions);

    std::shared_ptr<api::Client> client_;
    api::Informer& sets_;
    api::Informer& claims_;
    api::EventRecorder& events_;
    OwnedPods owned_;
    Revisions revisions_;
};

base::Task<void> StatefulSets::reconcile(std::string key) {
    const auto set = sets_.get_as<StatefulSet>(key);
    if (set == nullptr) {
        owned_.forget(key);
        co_return base::Status();
    }
    CO_TRY(const auto selector, selector_of(*set));
    if (selector.empty()) co_return base::Status();
    const bool may_act = !api::is_deleting(*set);
    const RevisionWish wish{set, selector, &set->spec().template_(),
                            set->status().collisioncount()};
    CO_TRY(RevisionHistory history, co_await revisions_.sync(wish));
    StatefulView view;
    view.set = set;
    CO_TRY(view.pods, co_await owned_.claim(set, selector));
    view.update = history.present->metadata().name();
    view.current = set->status().currentrevision();
    if (history.find(view.current) == nullptr) view.current = view.update;
    view.now = api::wall_now();
    base::Status done;
    if (may_act) done = co_await act(key, view, history);
    const int collisions = history.collisions;
    CO_TRY_VOID(co_await clean_up(view, std::move(history)));
    CO_TRY_VOID(co_await report(std::move(view), collisions));
    co_return done;
}

base::Task<void> StatefulSets::act(std::string key, StatefulView view, RevisionHistory history) {
    CO_TRY_VOID(co_await repair(view));
    StatefulStep step = next_step(view);
    if (step.again) {
        const auto wait = std::chrono::ceil<base::Millis>(*step.again - view.now);
        queue().add_after(key, std::max(wait, base::Millis(100)));
    }
    if (step.blocks_rollout != nullptr)
        events_.warning(*view.set, "RolloutBlocked",
                        fmt::format("Pod {} runs an outdated revision and is not ready. With "
                                    "podManagementPolicy OrderedReady it is not replaced until it "
                                    "is ready; delete the pod to continue the rollout",
                                    step.blocks_rollout->metadata().name()));
    // Deletions come first, because they may free the quota that a creation needs.
    base::Status removed;
    if (!step.remove.empty()) removed = (co_await owned_.remove(key, view.set, step.remove)).status;
    const base::Status claimed = co_await prepare_claims(view, &step);
    if (!step.create.empty()) {
        std::map<std::string, api::core::PodTemplateSpec> templates;
        for (const auto& wanted : step.create)
            if (templates.count(wanted.revision) == 0) {
                const auto revision = history.find(wanted.revision);
                CO_TRY(templates[wanted.revision], template_of(*revision));
            }
        OwnedPods::Make make = [&](int i) {
            const auto& wanted = step.create[static_cast<std::size_t>(i)];
            return stateful_pod(*view.set, wanted.ordinal, templates.at(wanted.revision),
                                wanted.revision);
        };
        const int count = static_cast<int>(step.create.size());
        const auto made = co_await owned_.create(key, view.set, count, std::move(make));
        if (!made.status) co_return made.status;
        if (count == OwnedPods::kBurst) queue().add(key);
    }
    co_return claimed ? removed : claimed;
}

base::Task<void> StatefulSets::prepare_claims(StatefulView view, StatefulStep* step) {
    if (view.set->spec().volumeclaimtemplates().empty()) co_return base::Status();
    base::Status out;
    std::vector<StatefulStep::New> ready;
    const auto at_once = std::min<std::size_t>(api::kWritesAtOnce, copies_at_once(*view.set));
    for (std::size_t at = 0; at < step->create.size() && out;) {
        std::vector<base::Task<void>> batch;
        const std::size_t first = at;
        for (const auto end = std::min(at + at_once, step->create.size()); at < end; ++at)
            batch.push_back(make_claims(view.set, step->create[at].ordinal, true));
        const auto results = co_await api::run_all(std::move(batch));
        for (std::size_t i = 0; i < results.size(); ++i)
            if (results[i])
                ready.push_back(step->create[first + i]);
            else
                out = results[i];
    }
    step->create = std::move(ready);
    for (const int ordinal : step->waiting)
        CO_TRY_VOID(co_await make_claims(view.set, ordinal, false));
    co_return out;
}

base::Task<void> StatefulSets::make_claims(SetPtr set, int ordinal, bool for_new_pod) {
    const std::string pod = fmt::format("{}-{}", set->metadata().name(), ordinal);
    for (const auto& from : set->spec().volumeclaimtemplates()) {
        const std::string name = claim_name(*set, from, ordinal);
        const auto there =
            claims_.get_as<PersistentVolumeClaim>(api::key_of(set->metadata().namespace_(), name));
        if (there != nullptr) {
            if (for_new_pod && (api::is_deleting(*there) || goes_with_another(*there, pod)))
                co_return base::unavailable(fmt::format("pvc {} is being deleted", name));
            continue;
        }
        auto claim = claim_of(*set, from, ordinal);
        const auto made = co_await client_->create<PersistentVolumeClaim>(std::move(claim));
        if (made) {
            events_.normal(*set, "SuccessfulCreate",
                           fmt::format("create Claim {} Pod {} in StatefulSet {} success", name,
                                       pod, set->metadata().name()));
        } else if (is_ending_namespace(made.error())) {
            co_return base::cancelled("the namespace is terminating");
        } else if (!api::is_already_exists(made.error())) {
            events_.warning(*set, "FailedCreate",
                            fmt::format("create Claim {} for Pod {} in StatefulSet {} failed "
                                        "error: {}",
                                        name, pod, set->metadata().name(), made.error().message));
            co_return made.error();
        }
    }
    co_return base::Status();
}

base::Task<void> StatefulSets::repair(StatefulView view) {
    for (const auto& pod : view.pods)
        CO_TRY_VOID(co_await repair_one(view.set, pod));
    for (const auto& claim : claims_.by_index(kByOwningSet, view.set->metadata().uid()))
        if (auto next = retained(view, api::as<PersistentVolumeClaim>(*claim)))
            CO_TRY_VOID(co_await client_->update<PersistentVolumeClaim>(std::move(next)));
    co_return base::Status();
}

// Labels that were taken from it, and what its claims go with.
base::Task<void> StatefulSets::repair_one(SetPtr set, PodPtr pod) {
    const auto ordinal = ordinal_of(*set, *pod);
    if (!ordinal) co_return base::Status();
    if (PLANTED("scale-up-loses-claim") && api::is_deleting(*pod)) co_return base::Status();
    // The PVCs of a terminating pod still follow the policy: the set may have been scaled back up.
    if (auto next = with_identity(*pod, *ordinal); next != nullptr && !api::is_deleting(*pod)) {
        auto patch = patch_with_labels(client_, api::resource_of<Pod>(), *next, {});
        CO_TRY_VOID(co_await std::move(patch));
    }
    for (const auto& from : set->spec().volumeclaimtemplates()) {
        const auto there = claims_.get_as<PersistentVolumeClaim>(
            api::key_of(set->metadata().namespace_(), claim_name(*set, from, *ordinal)));
        auto next = there == nullptr ? nullptr : with_owner(*set, *there, *ordinal, pod.get());
        if (next != nullptr)
            CO_TRY_VOID(co_await client_->update<PersistentVolumeClaim>(std::move(next)));
    }
    co_return base::Status();
}

base::Task<void> StatefulSets::clean_up(StatefulView view, RevisionHistory history) {
    std::set<std::string> used{view.current, view.update};
    for (const auto& pod : view.pods)
        used.insert(std::string(api::label(*pod, kRevisionHash)));
    const auto& spec = view.set->spec();
    const int limit = spec.has_revisionhistorylimit() ? spec.revisionhistorylimit() : 10;
    co_return co_await revisions_.clean_up(std::move(history), std::move(used), limit);
}

base::Task<void> StatefulSets::report(StatefulView view, int collisions) {
    auto next = api::copy(*view.set);
    auto* status = next->mutable_status();
    set_stateful_counts(view, status);
    status->set_currentrevision(view.current);
    status->set_updaterevision(view.update);
    status->set_observedgeneration(view.set->metadata().generation());
    status->set_collisioncount(collisions);
    complete_update(view, status);
    if (api::equivalent(next->status(), view.set->status())) co_return base::Status();
    CO_TRY(auto written, co_await client_->update_status<StatefulSet>(std::move(next)));
    sets_.barrier().wrote(queue(), api::key_of(*written), *written);
    co_return base::Status();
}

}  // namespace

std::unique_ptr<api::Controller> make_statefulset(base::Loop& loop,
                                                  std::shared_ptr<api::Client> client,
                                                  api::Informers& informers,
                                                  api::EventRecorder& events) {
    return std::make_unique<StatefulSets>(loop, std::move(client), informers, events);
}

}  // namespace controllers
