#include "controllers/workloads/owned_pods.h"

#include <algorithm>

#include "api/status.h"
#include "base/clock.h"
#include "api/client/batch.h"
#include "api/client/write_barrier.h"
#include "controllers/patches.h"
#include "controllers/pod_util.h"
#include "controllers/workloads/copies.h"

namespace controllers {
namespace {

using api::core::Pod;
constexpr int kProvenBatch = 250;

std::string plain_text(const std::string& pod, bool made, const base::Error* error) {
    if (error != nullptr) return (made ? "Error creating: " : "Error deleting: ") + error->message;
    return (made ? "Created pod: " : "Deleted pod: ") + pod;
}

}  // namespace

OwnedPods::OwnedPods(const api::ResourceInfo& owners, std::shared_ptr<api::Client> client,
                     api::Informers& informers, api::EventRecorder& events, api::WorkQueue& queue,
                     OwnedPodsOptions options)
    : resource_(owners),
      client_(std::move(client)),
      owners_(informers.of(owners)),
      pods_(informers.of<Pod>()),
      orphans_(pods_, Members::Which::kOrphans),
      events_(events),
      queue_(queue),
      options_(std::move(options)) {
    pods_.index_by_controller();
    pods_.on_change([this](const auto& before, const auto& now) { on_pod(before, now); });
    pods_.on_quarantined([this](const auto& before, const auto& now) {
        const api::ObjectPtr& pod = now != nullptr ? now : before;
        if (const auto* owner = owner_of(pod)) on_pod_of(*owner, *pod);
    });
}

void OwnedPods::on_owner(const api::ObjectPtr& before, const api::ObjectPtr& now,
                         const base::Result<api::LabelSelector>& selector) {
    orphans_.on_owner(before, now, selector);
    const std::string key = api::key_of(now != nullptr ? *now : *before);
    // What was written here comes back: under pressure, it must not cause a sync at once.
    if (is_status_only(before, now)) return look_soon(key, api::meta_of(*now).uid());
    queue_.add(key);
}

void OwnedPods::forget(const std::string& key) {
    paused_until_.erase(key);
    proven_.erase(key);
}

void OwnedPods::look_soon(const std::string& key, const std::string& owner_uid) {
    const std::size_t pods = pods_.count_by_index(api::Informer::kByController, owner_uid);
    queue_.add_batched(key, pods, options_.pods_per_milli);
}

// Null when the pod's controller is not of this kind.
const api::meta::OwnerReference* OwnedPods::owner_of(const api::ObjectPtr& pod) const {
    const auto* owner = pod == nullptr ? nullptr : api::controller_of(*pod);
    if (owner == nullptr || owner->kind() != resource_.kind) return nullptr;
    if (owner->apiversion() == resource_.api_version()) return owner;
    // Old pods may name a version that is gone, such as extensions/v1beta1.
    const auto known = owners_.get(api::key_of(api::meta_of(*pod).namespace_(), owner->name()));
    return known != nullptr && api::meta_of(*known).uid() == owner->uid() ? owner : nullptr;
}

void OwnedPods::on_pod(const api::ObjectPtr& before, const api::ObjectPtr& now) {
    for (const auto& key : orphans_.on_change(before, now))
        queue_.add(key);
    const auto* was = owner_of(before);
    const auto* is = owner_of(now);
    if (was != nullptr && (is == nullptr || is->uid() != was->uid()))
        on_pod_of(*was, *before);
    else if (was != nullptr && options_.matters != nullptr &&
             !options_.matters(api::as<Pod>(*before), api::as<Pod>(*now)))
        return;
    if (is != nullptr) on_pod_of(*is, *now);
}

void OwnedPods::on_pod_of(const api::meta::OwnerReference& owner, const api::Message& pod) {
    look_soon(api::key_of(api::meta_of(pod).namespace_(), owner.name()), owner.uid());
}

base::Task<Pods> OwnedPods::claim(api::ObjectPtr owner, api::LabelSelector selector) {
    const auto& m = api::meta_of(*owner);
    const bool ending = api::is_deleting(*owner);
    Pods mine;
    Pods strangers;
    Pods orphans;
    for (const auto& object : controlled_by(pods_, *owner)) {
        const auto pod = api::as<Pod>(object);
        if (selector.matches(pod->metadata().labels()))
            mine.push_back(pod);
        else if (!api::is_deleting(*pod) && !ending)
            strangers.push_back(pod);
    }
    if (!ending)
        for (const auto& object : orphans_.of(api::key_of(*owner))) {
            const auto pod = api::as<Pod>(object);
            const bool fits = options_.may_adopt == nullptr || options_.may_adopt(*owner, *pod);
            if (fits && !api::is_deleting(*pod)) orphans.push_back(pod);
        }
    for (const auto& pod : strangers)
        CO_TRY_VOID(co_await release(owner, pod));
    if (orphans.empty()) co_return mine;
    // The cache may be old: an owner that was deleted meanwhile must not adopt.
    CO_TRY(const auto fresh, co_await client_->get(resource_, m.namespace_(), m.name()));
    if (api::meta_of(*fresh).uid() != m.uid() || api::is_deleting(*fresh)) co_return mine;
    for (const auto& pod : orphans) {
        const auto adopted = co_await adopt(owner, pod);
        if (adopted)
            mine.push_back(pod);
        else if (!api::is_not_found(adopted.error()))
            co_return adopted.error();
    }
    co_return mine;
}

base::Task<void> OwnedPods::adopt(api::ObjectPtr owner, PodPtr pod) {
    auto next = api::copy(*pod);
    set_controller(next->mutable_metadata(), *owner);
    if (!options_.finalizer.empty() && !api::has_finalizer(*pod, options_.finalizer))
        next->mutable_metadata()->add_finalizers(options_.finalizer);
    CO_TRY_VOID(co_await patch_owners_and_finalizers(client_, pods_.resource(), *next));
    co_return base::Status();
}

base::Task<void> OwnedPods::release(api::ObjectPtr owner, PodPtr pod) {
    auto next = api::copy(*pod);
    auto* owners = next->mutable_metadata()->mutable_ownerreferences();
    const std::string& uid = api::meta_of(*owner).uid();
    for (int i = owners->size() - 1; i >= 0; --i)
        if (owners->Get(i).uid() == uid) owners->DeleteSubrange(i, 1);
    const auto released = co_await patch_owners_and_finalizers(client_, pods_.resource(), *next);
    if (!released && !api::is_not_found(released.error())) co_return released.error();
    co_return base::Status();
}

void OwnedPods::Done::add(const std::vector<base::Status>& results) {
    for (const auto& result : results) {
        if (result)
            ++count;
        else if (status)
            status = result;
    }
}

// One, then two, then four at a time: what fails for one (a quota, say) fails for all, and then few
// were tried. Where the last ones were made, many at once.
base::Awaitable<OwnedPods::Done> OwnedPods::create(std::string key, api::ObjectPtr owner, int count,
                                                   Make make) {
    Done done;
    if (const auto pause = paused_until_.find(key); pause != paused_until_.end()) {
        const auto left = std::chrono::ceil<base::Millis>(pause->second - base::steady_now());
        queue_.add_after(key, left);
        if (left > base::Millis(0)) co_return done;
        paused_until_.erase(pause);
    }
    int tried = 0;
    for (int size = proven_.erase(key) > 0 ? kProvenBatch : 1; tried < count; size *= 2) {
        size = std::min(size, copies_at_once(*owner));
        std::vector<base::Task<void>> batch;
        for (const int end = std::min(tried + size, count); tried < end; ++tried)
            batch.push_back(create_one(key, owner, make(tried)));
        done.add(co_await api::run_all(std::move(batch)));
        if (done.status) continue;
        if (is_ending_namespace(done.status.error())) done.status = base::Status();
        co_return done;
    }
    if (count >= kProvenBatch) proven_.insert(key);
    co_return done;
}

base::Task<void> OwnedPods::create_one(std::string key, api::ObjectPtr owner,
                                       std::shared_ptr<Pod> pod) {
    const std::string name = pod->metadata().name();
    const auto made = co_await client_->create_for_metadata(pods_.resource(), std::move(pod));
    if (made) {
        pods_.barrier().wrote(queue_, key, **made);
        if (!api::is_controlled_by(**made, api::meta_of(*owner).uid()))
            paused_until_[key] = base::steady_now() + std::chrono::minutes(5);
        queue_.add(key);
        tell(*owner, api::meta_of(**made).name(), true, nullptr);
        co_return base::Status();
    }
    if (!is_ending_namespace(made.error())) tell(*owner, name, true, &made.error());
    co_return made.error();
}

base::Awaitable<OwnedPods::Done> OwnedPods::remove(std::string key, api::ObjectPtr owner,
                                                   Pods pods) {
    Done done;
    for (std::size_t at = 0; at < pods.size();) {
        std::vector<base::Task<void>> batch;
        for (const auto end = std::min<std::size_t>(at + kBurst, pods.size()); at < end; ++at)
            batch.push_back(remove_one(key, owner, pods[at]));
        done.add(co_await api::run_all(std::move(batch)));
    }
    co_return done;
}

base::Task<void> OwnedPods::remove_one(std::string key, api::ObjectPtr owner, PodPtr pod) {
    const auto& m = pod->metadata();
    const auto removed = co_await client_->remove_exactly(*pod);
    if (removed) {
        pods_.barrier().deleted(queue_, key, *pod);
        if (!api::is_deleting(*pod)) queue_.add(key);
        tell(*owner, m.name(), false, nullptr);
        co_return base::Status();
    }
    if (api::is_not_found(removed.error())) co_return base::Status();
    tell(*owner, m.name(), false, &removed.error());
    co_return removed.error();
}

void OwnedPods::tell(const api::Message& owner, const std::string& pod, bool made,
                     const base::Error* error) {
    const std::string text = options_.text != nullptr ? options_.text(owner, pod, made, error)
                                                      : plain_text(pod, made, error);
    const std::string reason =
        std::string(error == nullptr ? "Successful" : "Failed") + (made ? "Create" : "Delete");
    if (error == nullptr)
        events_.normal(owner, reason, text);
    else
        events_.warning(owner, reason, text);
}

}  // namespace controllers
