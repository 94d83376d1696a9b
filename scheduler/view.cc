#include "scheduler/view.h"

#include "api/proto/apps_v1.pb.h"
#include "api/proto/core_v1_config.pb.h"
#include "api/proto/core_v1_persistentvolume.pb.h"
#include "api/proto/core_v1_replicationcontroller.pb.h"
#include "api/proto/core_v1_service.pb.h"
#include "api/proto/policy_v1.pb.h"
#include "api/proto/storage_v1.pb.h"
#include "api/util.h"
#include "base/clock.h"

namespace scheduler {
namespace {

using api::core::Node;
using api::core::Pod;

Queue::Time steady_now() {
    return base::steady_now();
}

// A heartbeat changes nothing for pods.
bool is_more_than_heartbeat(const Node& before, const Node& now) {
    if (!api::same(before.spec(), now.spec())) return true;
    const auto rest = [](Node node) {
        auto* m = node.mutable_metadata();
        m->clear_annotations();
        m->clear_resourceversion();
        m->clear_managedfields();
        node.mutable_status()->clear_conditions();
        return node;
    };
    return !api::same(rest(before), rest(now));
}

bool is_more_than_status(const PodInfo& before, const PodInfo& now) {
    if (before.shape == now.shape) return false;
    return before.shape->deleting != now.shape->deleting ||
           !(before.shape->requests == now.shape->requests) ||
           !same_labels(before.labels(), now.labels());
}

// What the cluster's view is made of, beside nodes and pods.
std::vector<const api::ResourceInfo*> read_beside_pods() {
    return {&api::resource_of<api::core::Namespace>(),
            &api::resource_of<api::core::Service>(),
            &api::resource_of<api::core::ReplicationController>(),
            &api::resource_of<api::apps::ReplicaSet>(),
            &api::resource_of<api::apps::StatefulSet>(),
            &api::resource_of<api::policy::PodDisruptionBudget>(),
            &api::resource_of<api::core::PersistentVolume>(),
            &api::resource_of<api::core::PersistentVolumeClaim>(),
            &api::resource_of<api::storage::StorageClass>(),
            &api::resource_of<api::storage::CSIStorageCapacity>(),
            &api::resource_of<api::storage::CSINode>(),
            &api::resource_of<api::storage::CSIDriver>(),
            &api::resource_of<api::storage::VolumeAttachment>(),
            &api::resource_of<devices::ResourceClaim>(),
            &api::resource_of<devices::ResourceSlice>(),
            &api::resource_of<devices::DeviceClass>(),
            &api::resource_of<devices::DeviceTaintRule>()};
}

// What the object's change is to pods that wait; nullopt: nothing.
std::optional<Change::Kind> kind_of_change(const api::Message& object) {
    const auto* kind = object.GetDescriptor();
    if (kind == api::core::PersistentVolume::descriptor() ||
        kind == api::core::PersistentVolumeClaim::descriptor() ||
        kind == api::storage::StorageClass::descriptor() ||
        kind == api::storage::CSIStorageCapacity::descriptor())
        return Change::kVolume;
    if (kind == api::storage::CSINode::descriptor() ||
        kind == api::storage::CSIDriver::descriptor() ||
        kind == api::storage::VolumeAttachment::descriptor())
        return Change::kAttachment;
    if (kind == devices::ResourceClaim::descriptor() ||
        kind == devices::ResourceSlice::descriptor() ||
        kind == devices::DeviceTaintRule::descriptor())
        return Change::kDevices;
    if (kind == devices::DeviceClass::descriptor()) return Change::kDeviceClass;
    return std::nullopt;
}

// A claim that only occupies the devices of `object`, each one entirely. Null for null.
api::ObjectPtr occupied_devices(const api::ObjectPtr& object) {
    if (object == nullptr) return nullptr;
    const auto& claim = api::as<devices::ResourceClaim>(*object);
    auto out = std::make_shared<devices::ResourceClaim>();
    *out->mutable_metadata() = claim.metadata();
    // No pod can refer to this name, so the claim's own pods wait.
    out->mutable_metadata()->mutable_name()->append(" (quarantined)");
    auto* results = out->mutable_status()->mutable_allocation()->mutable_devices();
    for (const auto& result : claim.status().allocation().devices().results()) {
        auto* kept = results->add_results();
        kept->set_driver(result.driver());
        kept->set_pool(result.pool());
        kept->set_device(result.device());
    }
    return out;
}

bool same_pod(const PodInfo& a, const PodInfo& b) {
    return a.uid() == b.uid();
}

}  // namespace

View::View(api::Informers* informers, Queue* queue, TrimOptions trim, Hooks hooks)
    : trimmer_(trim), queue_(queue), hooks_(std::move(hooks)) {
    const auto follow = [&](const api::ResourceInfo& resource, auto handle) {
        const bool is_pod = &resource == &api::resource_of<api::core::Pod>();
        informers->set_transform(resource, [this, is_pod](api::ObjectPtr object) {
            const PodInfoPtr previous = is_pod ? cluster_.placed(api::key_of(*object)) : nullptr;
            return trimmer_.trim(std::move(object), previous.get());
        });
        informers->of(resource).on_change(
            [this, handle](const auto& before, const auto& now) { (this->*handle)(before, now); });
    };
    for (const auto* resource : read_beside_pods())
        follow(*resource, &View::on_object);
    follow(api::resource_of<Node>(), &View::on_node);
    follow(api::resource_of<Pod>(), &View::on_pod);
    informers->of<devices::ResourceClaim>().on_quarantined(
        [this](const auto& before, const auto& now) {
            on_object(occupied_devices(before), occupied_devices(now));
        });
}

bool View::waits(const PodInfo& pod) const {
    return pod.node.empty() && !pod.shape->deleting && !pod.terminal &&
           pod.pod->spec().schedulinggates().empty() && hooks_.is_mine(*pod.pod);
}

void View::wake(const Change& change) {
    queue_->wake(change, cluster_, steady_now());
    hooks_.on_work();
}

void View::on_object(const api::ObjectPtr& before, const api::ObjectPtr& now) {
    if (now != nullptr)
        cluster_.set_object(now);
    else
        cluster_.remove_object(*before);
    const auto kind = kind_of_change(now != nullptr ? *now : *before);
    if (!queue_->listens() || !kind) return;
    Change change;
    change.kind = *kind;
    change.old_object = before;
    change.object = now;
    wake(change);
}

void View::on_node(const api::ObjectPtr& before, const api::ObjectPtr& now) {
    Change change;
    change.old_node = api::as<Node>(before);
    if (now == nullptr) {
        cluster_.remove_node(api::meta_of(*before).name());
        retry_nominated(api::meta_of(*before).name());
        change.kind = Change::kNodeRemoved;
        return wake(change);
    }
    cluster_.set_node(api::as<Node>(now), Trimmer::images_of(now));
    if (!queue_->listens()) return;
    if (before != nullptr && !is_more_than_heartbeat(*change.old_node, api::as<Node>(*now))) return;
    // If the change rules out the node, its nominated pods must preempt elsewhere.
    if (const auto* nominated = cluster_.nominated_to(api::meta_of(*now).name()))
        for (const auto& [key, pod] : *nominated)
            queue_->retry(key, steady_now());
    change.kind = before == nullptr ? Change::kNodeAdded : Change::kNodeChanged;
    change.node = cluster_.node(api::meta_of(*now).name());
    wake(change);
}

void View::retry_nominated(const std::string& node) {
    const auto* nominated = cluster_.nominated_to(node);
    if (nominated == nullptr) return;
    for (const auto& [key, pod] : *nominated)
        if (!cluster_.awaits_victims(*pod)) queue_->retry(key, steady_now());
}

void View::on_removed(const PodInfoPtr& pod, const std::string& node) {
    Change change;
    change.kind = Change::kPodRemoved;
    change.pod = pod;
    change.node = cluster_.node(node);
    wake(change);
    retry_nominated(node);
    hooks_.on_work();
}

void View::forget(const PodInfo& pod) {
    if (!cluster_.is_assumed(pod.key)) return;
    const auto placed = cluster_.placed(pod.key);
    const auto node = cluster_.node_of(pod.key);
    cluster_.forget(pod.key);
    on_removed(placed, node);
    if (placed->shape->claims.empty()) return;
    Change change;
    change.kind = Change::kVolume;  // the PVs that were assumed for it
    wake(change);
}

void View::forget_devices(const std::string& claim) {
    if (!cluster_.devices().is_assumed(claim)) return;
    cluster_.devices().forget(claim);
    Change change;
    change.kind = Change::kDevices;
    wake(change);
}

void View::give_up_nomination(const PodInfoPtr& pod) {
    const auto node = cluster_.nominated(pod->key);
    if (node.empty()) return;
    cluster_.nominate(pod, "");
    on_removed(pod, node);
}

void View::on_pod(const api::ObjectPtr& before, const api::ObjectPtr& now) {
    const auto pod = Trimmer::info_of(now != nullptr ? now : before);
    const auto placed = cluster_.placed(pod->key);
    const auto node = cluster_.node_of(pod->key);
    if (now == nullptr || (placed != nullptr && !same_pod(*placed, *pod))) {
        queue_->remove(pod->key);
        cluster_.remove_pod(pod->key);
        if (placed != nullptr) on_removed(placed, node);
    }
    if (now != nullptr && pod->node.empty() && !pod->pod->spec().schedulinggates().empty() &&
        hooks_.is_mine(*pod->pod))
        gated_.insert(pod->key);
    else
        gated_.erase(pod->key);
    if (now != nullptr && waits(*pod)) return on_waiting_pod(pod, before == nullptr);
    queue_->remove(pod->key);
    hooks_.on_settled(pod->key);
    if (now != nullptr) on_placed_pod(pod);
    give_up_nomination(pod);
}

void View::on_waiting_pod(const PodInfoPtr& pod, bool is_new) {
    if (cluster_.is_assumed(pod->key)) {
        // If the binding fails, the next attempt needs the pod as it is now.
        if (queue_->contains(pod->key)) queue_->set(pod, steady_now());
        return;
    }
    if (const auto node = cluster_.nominated(pod->key); !node.empty()) {
        const auto before = cluster_.nominated_to(node)->at(pod->key);
        cluster_.nominate(pod, node);
        if (is_more_than_status(*before, *pod)) on_removed(before, node);
    } else if (is_new) {
        cluster_.nominate(pod, pod->pod->status().nominatednodename());  // by a former leader
    }
    queue_->set(pod, steady_now());
    hooks_.on_work();
}

// Or one that has ended, or is not ours and has no node yet.
void View::on_placed_pod(const PodInfoPtr& pod) {
    const auto before = cluster_.placed(pod->key);
    const auto node = cluster_.node_of(pod->key);
    const bool was_assumed = cluster_.is_assumed(pod->key);
    cluster_.set_pod(pod);
    const auto now = cluster_.placed(pod->key);
    if (now == nullptr) {
        if (before != nullptr) on_removed(before, node);
        return;
    }
    // Another writer has bound or changed it during our attempt.
    if (was_assumed && (node != pod->node || is_more_than_status(*before, *pod)))
        on_removed(before, node);
    Change change;
    change.pod = pod;
    change.old_pod = before;
    change.node = cluster_.node(cluster_.node_of(pod->key));
    if (before == nullptr || was_assumed)
        change.kind = Change::kPodPlaced;
    else if (is_more_than_status(*before, *pod))
        change.kind = Change::kPodChanged;
    else
        return;
    wake(change);
}

base::Task<void> load_cluster(std::shared_ptr<api::Client> client, Cluster* out) {
    auto resources = read_beside_pods();
    resources.insert(resources.begin(), &api::resource_of<Node>());
    resources.push_back(&api::resource_of<Pod>());
    Trimmer trimmer;
    for (const auto* resource : resources) {
        api::ListOptions options;
        options.limit = 500;
        do {
            CO_TRY(const api::List list, co_await client->list(*resource, std::string(), options));
            for (const auto& item : list.items) {
                const auto object = trimmer.trim(item);
                if (resource->plural == "nodes")
                    out->set_node(api::as<Node>(object), Trimmer::images_of(object));
                else if (resource->plural == "pods")
                    out->set_pod(Trimmer::info_of(object));
                else
                    out->set_object(object);
            }
            options.continue_token = list.continue_token;
        } while (!options.continue_token.empty());
    }
    co_return base::Status();
}

}  // namespace scheduler
