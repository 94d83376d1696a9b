#include "controllers/workloads/replicas.h"

#include <algorithm>
#include <map>

#include "api/release.h"
#include "api/util.h"
#include "base/clock.h"
#include "api/client/write_barrier.h"
#include "controllers/workloads/pods_to_delete.h"

namespace controllers {
namespace {

using api::core::Pod;
constexpr int kWorkers = 5;

bool has_labels(const Pod& pod, const api::Labels& wanted) {
    const auto& labels = pod.metadata().labels();
    return std::all_of(wanted.begin(), wanted.end(), [&](const auto& entry) {
        const auto it = labels.find(entry.first);
        return it != labels.end() && it->second == entry.second;
    });
}

// Whether a change may alter the counts of the pod's owner.
bool alters_counts(const Pod& before, const Pod& now) {
    const auto ready_since = [](const Pod& pod) {
        return is_ready(pod) ? pod_condition(pod, "Ready")->lasttransitiontime().seconds() : -1;
    };
    return api::is_deleting(now) || api::is_terminal(before) != api::is_terminal(now) ||
           ready_since(before) != ready_since(now) || !api::same_labels(before, now);
}

enum class StatusChange { kNone, kProgress, kUrgent };

// Progress: more pods exist or are ready, but not all. Readers that miss it for a moment wait,
// whereas a count that is too high would let a Deployment remove pods that it needs.
StatusChange compare_status(const ReplicaStatus& was, const ReplicaStatus& now, int wanted) {
    if (was.observed_generation != now.observed_generation ||
        was.failure_reason != now.failure_reason || was.terminating != now.terminating)
        return StatusChange::kUrgent;
    auto change = StatusChange::kNone;
    for (const auto count : {&ReplicaStatus::replicas, &ReplicaStatus::fully_labeled,
                             &ReplicaStatus::ready, &ReplicaStatus::available}) {
        if (now.*count < was.*count) return StatusChange::kUrgent;
        if (now.*count > was.*count) change = StatusChange::kProgress;
    }
    return change == StatusChange::kProgress && now.ready >= wanted ? StatusChange::kUrgent
                                                                    : change;
}

OwnedPodsOptions rules() {
    OwnedPodsOptions out;
    out.may_adopt = [](const api::Message&, const Pod& pod) { return is_active(pod); };
    out.matters = alters_counts;
    return out;
}

}  // namespace

ReplicaController::ReplicaController(std::string name, const api::ResourceInfo& resource,
                                     base::Loop& loop, std::shared_ptr<api::Client> client,
                                     api::Informers& informers, api::EventRecorder& events)
    : Controller(std::move(name), loop, kWorkers),
      owners_(informers.of(resource)),
      resource_(resource),
      client_(client),
      pods_(informers.of<Pod>()),
      owned_(resource, std::move(client), informers, events, queue(), rules()) {
    owners_.index_by_controller();
    owners_.on_change([this](const auto& before, const auto& now) {
        base::Result<api::LabelSelector> selector = base::cancelled("gone");
        if (now != nullptr)
            if (const auto wish = wish_of(*now)) selector = wish->selector;
        owned_.on_owner(before, now, selector);
    });
}

std::vector<api::ObjectPtr> ReplicaController::siblings(const api::ObjectPtr& owner) const {
    return {owner};
}

base::Task<void> ReplicaController::reconcile(std::string key) {
    const auto owner = owners_.get(key);
    if (owner == nullptr) {
        owned_.forget(key);
        quiet_until_.erase(key);
        co_return base::Status();
    }
    CO_TRY(ReplicaWish wish, wish_of(*owner));
    const bool may_act = !api::is_deleting(*owner);
    CO_TRY(Claimed mine, co_await claim(owner, wish.selector));
    base::Status managed;
    if (may_act) managed = co_await manage(key, owner, wish, mine.pods);
    Failure failure;
    if (!managed && managed.error().code != base::Code::kCancelled) {
        failure.reason =
            static_cast<int>(mine.pods.size()) < wish.replicas ? "FailedCreate" : "FailedDelete";
        failure.message = managed.error().message;
    }
    CO_TRY_VOID(co_await report(key, owner, wish, std::move(mine), std::move(failure)));
    co_return managed;
}

base::Task<ReplicaController::Claimed> ReplicaController::claim(api::ObjectPtr owner,
                                                                api::LabelSelector selector) {
    Claimed mine;
    CO_TRY(const Pods all, co_await owned_.claim(std::move(owner), std::move(selector)));
    for (const auto& pod : all) {
        if (is_active(*pod)) mine.pods.push_back(pod);
        if (api::is_deleting(*pod) && !api::is_terminal(*pod)) ++mine.terminating;
    }
    co_return mine;
}

base::Task<void> ReplicaController::manage(std::string key, api::ObjectPtr owner, ReplicaWish wish,
                                           Pods pods) {
    const int missing = wish.replicas - static_cast<int>(pods.size());
    const int count = std::min(std::abs(missing), OwnedPods::kBurst);
    OwnedPods::Done done;
    if (missing > 0) {
        OwnedPods::Make make = [&](int) { return pod_from_template(*wish.pod_template, *owner); };
        done = co_await owned_.create(key, owner, count, std::move(make));
        if (done.status && count == OwnedPods::kBurst) queue().add(key);
    } else if (missing < 0) {
        auto victims = surplus(owner, pods, static_cast<std::size_t>(count));
        done = co_await owned_.remove(key, owner, std::move(victims));
    }
    co_return done.status;
}

Pods ReplicaController::surplus(const api::ObjectPtr& owner, const Pods& pods,
                                std::size_t count) const {
    std::map<std::string, int> on_node;
    for (const auto& sibling : siblings(owner))
        for (const auto& object : controlled_by(pods_, *sibling)) {
            const auto pod = api::as<Pod>(object);
            if (is_active(*pod)) ++on_node[pod->spec().nodename()];
        }
    std::vector<RankedPod> ranked;
    for (const auto& pod : pods)
        ranked.push_back({pod, on_node[pod->spec().nodename()]});
    return pods_to_delete(std::move(ranked), count, api::wall_now());
}

base::Task<void> ReplicaController::report(std::string key, api::ObjectPtr owner, ReplicaWish wish,
                                           Claimed mine, Failure failure) {
    ReplicaStatus status;
    const auto now = api::wall_now();
    if (api::is_enabled("DeploymentReplicaSetTerminatingReplicas"))
        status.terminating = mine.terminating;
    for (const auto& pod : mine.pods) {
        ++status.replicas;
        if (has_labels(*pod, wish.pod_template->metadata().labels())) ++status.fully_labeled;
        if (!is_ready(*pod)) continue;
        ++status.ready;
        if (is_available(*pod, wish.min_ready, now)) ++status.available;
    }
    status.failure_reason = std::move(failure.reason);
    status.failure_message = std::move(failure.message);
    if (const auto wait = time_until_available(mine.pods, wish.min_ready, now))
        queue().add_after(key, *wait);
    status.observed_generation = api::meta_of(*owner).generation();
    const auto change = compare_status(status_of(*owner, status), status, wish.replicas);
    if (change == StatusChange::kNone) co_return base::Status();
    const auto steady_now = base::steady_now();
    const auto until = quiet_until_[key];
    if (change == StatusChange::kProgress && steady_now < until) {
        queue().add_after(key, std::chrono::ceil<base::Millis>(until - steady_now));
        co_return base::Status();
    }
    api::ObjectPtr next = with_status(*owner, status);
    CO_TRY(auto written,
           co_await client_->update(resource_, std::move(next), std::string("status")));
    owners_.barrier().wrote(queue(), key, *written);
    quiet_until_[key] = steady_now + time_between_progress(static_cast<std::size_t>(wish.replicas));
    co_return base::Status();
}

}  // namespace controllers
