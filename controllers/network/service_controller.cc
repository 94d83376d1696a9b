#include "controllers/network/service_controller.h"

#include <set>

#include "api/codec/scalars.h"
#include "api/selector.h"
#include "base/clock.h"

namespace controllers {
namespace {

using api::core::Pod;
using api::core::Service;

constexpr int kWorkers = 5;
constexpr const char* kHeadless = "service.kubernetes.io/headless";
constexpr const char* kTriggerTime = "endpoints.kubernetes.io/last-change-trigger-time";

// When the pod's Ready condition last changed, in seconds since the epoch; 0 if unknown.
std::int64_t readiness_changed_at(const api::ObjectPtr& pod) {
    const auto* ready = pod == nullptr ? nullptr : pod_condition(api::as<Pod>(*pod), "Ready");
    return ready == nullptr ? 0 : ready->lasttransitiontime().seconds();
}

bool has_address(const api::Ptr<Pod>& pod) {
    return pod != nullptr && (!pod->status().podip().empty() || !pod->status().podips().empty());
}

// Whether the change can only add an endpoint, or turn one ready.
bool is_gain(const api::Ptr<Pod>& before, const api::Ptr<Pod>& now) {
    if (now == nullptr || !is_active(*now)) return false;
    return !has_address(before) ||
           (!is_ready(*before) && before->status().podip() == now->status().podip() &&
            api::same_labels(*before, *now));
}

}  // namespace

ServiceController::ServiceController(std::string name, base::Loop& loop,
                                     std::shared_ptr<api::Client> client, api::Informers& informers)
    : Controller(std::move(name), loop, kWorkers),
      client_(std::move(client)),
      services_(informers.of<Service>()),
      members_(informers.of<Pod>()) {
    services_.on_change([this](const api::ObjectPtr& before, const api::ObjectPtr& now) {
        const std::string key = api::key_of(now != nullptr ? *now : *before);
        if (now != nullptr && is_ours(api::as<Service>(*now)))
            members_.set(key,
                         api::LabelSelector::from_set(api::as<Service>(*now).spec().selector()));
        else
            members_.erase(key);
        if (before == nullptr) note_trigger(key, api::meta_of(*now).creationtimestamp().seconds());
        queue().add(key);
    });
    informers.of<Pod>().on_change([this](const api::ObjectPtr& before, const api::ObjectPtr& now) {
        on_pod(api::as<Pod>(before), api::as<Pod>(now));
    });
}

// Every write goes to every node, so gains are batched under pressure. A loss, and a Service's
// first ready pod, are not held back as long, and take the waiting gains along.
void ServiceController::on_pod(const api::Ptr<Pod>& before, const api::Ptr<Pod>& now) {
    if (!has_address(before) && !has_address(now)) return;
    for (const auto& key : members_.on_change(before, now)) {
        if (const auto at = readiness_changed_at(now); at > readiness_changed_at(before))
            note_trigger(key, at);
        const auto steady_now = base::steady_now();
        const auto quiet = quiet_until_.find(key);
        if (!is_gain(before, now))
            add_soon(key);
        else if (!queue().must_batch(members_.cost_of(key) + watching_nodes()))
            queue().add(key);
        else if (!is_ready(*now))
            add_later(key);
        else if (quiet != quiet_until_.end() && steady_now < quiet->second)
            queue().add_after(key, std::chrono::ceil<base::Millis>(quiet->second - steady_now));
        else
            queue().add_after(key, api::batch_delay(members_.cost_of(key)));
    }
}

base::Task<void> ServiceController::reconcile(std::string key) {
    if (auto pending = pending_triggers_.extract(key)) active_triggers_.insert(std::move(pending));
    if (std::ranges::any_of(selected(key),
                            [](const auto& pod) { return is_active(*pod) && is_ready(*pod); }))
        quiet_until_[key] = base::steady_now() + batch_period(key);
    else
        quiet_until_.erase(key);
    auto synced = co_await sync(key);
    if (!synced && is_ending_namespace(synced.error())) synced = base::Status();
    if (auto active = active_triggers_.extract(key); active && !synced)
        note_trigger(key, active.mapped());
    co_return synced;
}

void ServiceController::note_trigger(const std::string& key, std::int64_t seconds) {
    auto& earliest = pending_triggers_.try_emplace(key, seconds).first->second;
    earliest = std::min(earliest, seconds);
}

void ServiceController::stamp_trigger_time(const std::string& key,
                                           api::meta::ObjectMeta* meta) const {
    meta->mutable_annotations()->erase(kTriggerTime);
    if (const auto it = active_triggers_.find(key); it != active_triggers_.end())
        api::codec::append_rfc3339(&(*meta->mutable_annotations())[kTriggerTime], {it->second, 0},
                                   false);
}

base::Millis ServiceController::batch_period(const std::string& key) const {
    // With a fixed period, a slow rollout would cause a write for each pod, and sending those to
    // every node would slow it further.
    constexpr std::size_t kLongestMs = 5000;
    return std::max(time_between_progress(members_.cost_of(key)),
                    base::Millis(std::min(watching_nodes(), kLongestMs)));
}

PodList ServiceController::selected(const std::string& key) const {
    return api::Informer::all_as<Pod>(members_.of(key));
}

void ServiceController::add_soon(const std::string& key) {
    queue().add_batched(key, members_.cost_of(key));
}

void ServiceController::add_later(const std::string& key) {
    queue().add_after(key, batch_period(key));
}

void ServiceController::add_services_of(const std::vector<api::ObjectPtr>& pods) {
    std::set<std::string> keys;
    for (const auto& pod : pods)
        for (const auto& key : members_.owners(*pod))
            keys.insert(key);
    for (const auto& key : keys)
        add_soon(key);
}

bool ServiceController::is_ours(const Service& service) {
    return !service.spec().selector().empty() && service.spec().type() != "ExternalName";
}

void ServiceController::copy_labels(const Service& service, api::meta::ObjectMeta* meta) {
    auto& labels = *meta->mutable_labels();
    labels = service.metadata().labels();
    labels.erase(kHeadless);
    if (service.spec().clusterip() == "None") labels[kHeadless] = "";
}

}  // namespace controllers
