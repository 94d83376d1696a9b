#include "test/cluster_sim/agents.h"

#include "api/client/batch.h"
#include "api/codec/yaml.h"
#include "api/conditions.h"
#include "api/proto/coordination_v1.pb.h"
#include "api/util.h"
#include "test/cluster_sim/faults.h"

namespace cluster_sim {
namespace {

constexpr const char* kAttacher = "example.com/attacher";

std::string zone_of(const std::string& node) {
    return node < "n3" ? "z1" : "z2";
}

base::Task<void> without_result(base::Task<api::ObjectPtr> call) {
    CO_TRY_VOID(co_await std::move(call));
    co_return base::Status();
}

template <class T>
void set_ready(T* object, bool is_ready) {
    api::set_condition(object->mutable_status()->mutable_conditions(), "Ready",
                       is_ready ? "True" : "False", "", "", base::system_now());
}

api::core::ContainerState* reset_container(Pod* pod) {
    pod->mutable_status()->clear_containerstatuses();
    auto* status = pod->mutable_status()->add_containerstatuses();
    status->set_name(pod->spec().containers(0).name());
    return status->mutable_state();
}

void terminate(Pod* pod, int exit_code) {
    pod->mutable_status()->set_phase(exit_code == 0 ? "Succeeded" : "Failed");
    set_ready(pod, false);
    auto* state = reset_container(pod)->mutable_terminated();
    state->set_exitcode(exit_code);
    *state->mutable_finishedat() = api::to_time(base::system_now());
}

}  // namespace

void Agents::wake() {
    if (next_sync_ > base::steady_now() + 300ms)
        wake_at(base::steady_now() + base::Millis(chance().between(20, 300)));
}

void Agents::wake_at(Time at) {
    if (at >= next_sync_) return;
    next_sync_ = at;
    timer_.after(std::chrono::ceil<base::Millis>(at - base::steady_now()), [this] {
        next_sync_ = Time::max();
        if (tasks_.size() > 0) return wake();
        tasks_.spawn("agents", sync());
    });
}

bool Agents::has_waited(const std::string& key, base::Millis most) {
    const auto now = base::steady_now();
    const auto [it, is_new] = deadlines_.try_emplace(key);
    if (is_new) it->second = now + base::Millis(chance().below(most.count()));
    if (now < it->second) wake_at(it->second);
    return now >= it->second;
}

void Agents::set_kubelet(const std::string& node, const std::string& mode) {
    kubelets_[node].mode = mode;
    wake();
}

void Agents::set_zone(const std::string& zone, const std::string& mode) {
    for (const auto& [name, kubelet] : kubelets_)
        if (zone.empty() || zone == zone_of(name)) set_kubelet(name, mode);
}

void Agents::set_container(const std::string& pod_uid, const std::string& behavior) {
    workers_[pod_uid].behavior = behavior;
    wake();
}

bool Agents::is_mounted(const std::string& node, const std::string& volume) const {
    return std::ranges::any_of(state_.all<Pod>(), [&](const auto& pod) {
        return pod->spec().nodename() == node && pod->status().phase() == "Running" &&
               workers_.at(pod->metadata().uid()).volumes.contains(volume);
    });
}

base::Awaitable<void> Agents::sync() {
    for (auto& [name, kubelet] : kubelets_)
        if (kubelet.mode != "down") sync_node(name, &kubelet);
    sync_storage();
    sync_devices();
    const auto results = co_await api::run_all(std::exchange(writes_, {}));
    for (const auto& result : results)
        if (!result) wake_at(base::steady_now() + 3s);
}

void Agents::sync_node(const std::string& name, Kubelet* kubelet) {
    const auto node = state_.get<Node>(name);
    if (node == nullptr) {
        if (!deadlines_.contains(name + " seen") || has_waited(name, 80s))
            create(fmt::format(R"({{kind: Node, metadata: {{name: {0}, labels: {{
                kubernetes.io/hostname: {0}, topology.kubernetes.io/zone: {1}}}, annotations: {{
                volumes.kubernetes.io/controller-managed-attach-detach: "true"}}}},
                status: {{capacity: {{cpu: 2, memory: 4Gi, pods: 8}},
                images: [{{names: ["serve:{2}"], sizeBytes: 500000000}}]}}}})",
                               name, zone_of(name), name.back()));
        return;
    }
    deadlines_.erase(name);
    deadlines_.try_emplace(name + " seen");
    using api::coordination::Lease;
    if (const auto lease = api::as<Lease>(state_.find("Lease", "kube-node-lease/" + name));
        !lease) {
        create("{kind: Lease, metadata: {namespace: kube-node-lease, name: " + name + "}}");
    } else if (base::steady_now() >= kubelet->next_heartbeat ||
               has_condition(*node, "Ready", "Unknown")) {
        Lease renewed = *lease;
        *renewed.mutable_spec()->mutable_renewtime() = api::to_micro_time(base::system_now());
        update(*lease, renewed, "");
        kubelet->next_heartbeat = base::steady_now() + kHeartbeatPeriod;
    }
    wake_at(std::max(kubelet->next_heartbeat, base::steady_now() + 1s));
    std::set<std::string> in_use;
    for (const auto& pod : state_.all<Pod>()) {
        if (pod->spec().nodename() != name) continue;
        sync_pod(*node, *pod);
        const auto& volumes = workers_[pod->metadata().uid()].volumes;
        if (!api::is_terminal(*pod)) in_use.insert(volumes.begin(), volumes.end());
    }
    if (has_condition(*node, "Ready", kubelet->mode == "up" ? "True" : "False") &&
        std::ranges::equal(in_use, node->status().volumesinuse()))
        return;
    Node next = *node;
    set_ready(&next, kubelet->mode == "up");
    next.mutable_status()->mutable_volumesinuse()->Assign(in_use.begin(), in_use.end());
    update(*node, next, "status");
}

void Agents::sync_pod(const Node& node, const Pod& pod) {
    const std::string& uid = pod.metadata().uid();
    const auto grace = std::min<std::int64_t>(pod.metadata().deletiongraceperiodseconds(), 15);
    if (api::is_terminal(pod)) {
        if (grace > 0) remove(pod);
        return;
    }
    Worker& worker = workers_[uid];
    const auto& behavior =
        worker.behavior.empty() ? pod.spec().containers(0).image() : worker.behavior;
    Pod next;
    if (api::is_deleting(pod)) {
        if (!has_waited(uid + " stop", grace * 1s)) return;
        next = pod;
        terminate(&next, 137);
    } else if (pod.status().phase() != "Running") {
        const auto volumes = state_.volumes_of(pod);
        if (!volumes) return;
        worker.volumes = *volumes;
        // As the kubelet does: declare the volume in use, and only then mount it.
        for (const auto& volume : *volumes)
            if (!is_attached(node, volume) ||
                std::ranges::count(node.status().volumesinuse(), volume) == 0)
                return;
        next = pod;
        auto* status = next.mutable_status();
        status->set_phase("Running");
        ++addresses_;
        status->set_podip(fmt::format("10.244.{}.{}", addresses_ / 256, addresses_ % 256));
        status->add_podips()->set_ip(status->podip());
        status->add_podips()->set_ip(fmt::format("fd00:244::{:x}", addresses_));
        *status->mutable_starttime() = api::to_time(base::system_now());
        reset_container(&next)->mutable_running();
        set_ready(&next, behavior != "unready");
    } else if (behavior.starts_with("exit-") && has_waited(uid + " exit", 4s)) {
        next = pod;
        terminate(&next, behavior == "exit-0" ? 0 : 1);
    } else {
        if (has_condition(pod, "Ready") == (behavior != "unready")) return;
        next = pod;
        set_ready(&next, behavior != "unready");
    }
    update(pod, next, "status");
}

void Agents::sync_storage() {
    for (const auto& attachment : state_.all<VolumeAttachment>()) {
        VolumeAttachment next = *attachment;
        if (api::is_deleting(next)) {
            if (has_waited(next.metadata().uid(), 5s)) api::remove_finalizer(&next, kAttacher);
            update(*attachment, next, "");
        } else if (!api::has_finalizer(next, kAttacher)) {
            next.mutable_metadata()->add_finalizers(kAttacher);
            update(*attachment, next, "");
        } else {
            next.mutable_status()->set_attached(true);
            update(*attachment, next, "status");
        }
    }
    for (const auto& pvc : state_.all<Pvc>()) {
        const auto driver = api::annotation(*pvc, "volume.kubernetes.io/storage-provisioner");
        const auto of_class =
            state_.get<api::storage::StorageClass>(pvc->spec().storageclassname());
        const auto& meta = pvc->metadata();
        const std::string name = "pvc-" + meta.uid().substr(0, 8);
        if (driver.empty() || !of_class || !pvc->spec().volumename().empty() ||
            state_.get<Pv>(name))
            continue;
        const auto& attributes = pvc->spec().volumeattributesclassname();
        create(fmt::format(R"({{kind: PersistentVolume, metadata: {{name: {0}, annotations: {{
            pv.kubernetes.io/provisioned-by: {1}}}}}, spec: {{capacity: {{storage: {9}}},
            csi: {{driver: {1}, volumeHandle: {0}}}, accessModes: [{2}], volumeMode: {3},
            storageClassName: {4}, persistentVolumeReclaimPolicy: {5}, volumeAttributesClassName: {10},
            claimRef: {{namespace: {6}, name: {7}, uid: "{8}"}}}}}})",
                           name, driver, pvc->spec().accessmodes(0), pvc->spec().volumemode(),
                           of_class->metadata().name(), of_class->reclaimpolicy(), kNamespace,
                           meta.name(), meta.uid(),
                           pvc->spec().resources().requests().at("storage").string(),
                           attributes.empty() ? "null" : attributes));
    }
    for (const auto& pv : state_.all<Pv>())
        if (pv->status().phase() == "Released" && !api::is_deleting(*pv) &&
            pv->spec().persistentvolumereclaimpolicy() == "Delete" &&
            pv->metadata().name().starts_with("pvc-") &&
            std::ranges::none_of(state_.all<VolumeAttachment>(), [&](const auto& attachment) {
                return attachment->spec().source().persistentvolumename() == pv->metadata().name();
            }))
            remove(*pv);
}

void Agents::sync_devices() {
    for (const auto& claim : state_.all<ResourceClaim>()) {
        if (!claim->status().devices().empty()) continue;
        ResourceClaim next = *claim;
        for (const auto& result : claim->status().allocation().devices().results()) {
            if (result.bindingconditions().empty()) continue;
            auto* device = next.mutable_status()->add_devices();
            device->set_driver(result.driver());
            device->set_pool(result.pool());
            device->set_device(result.device());
            if (result.has_shareid()) device->set_shareid(result.shareid());
            for (const auto& type : chance().chance(1, 5) ? result.bindingfailureconditions()
                                                          : result.bindingconditions())
                api::set_condition(device->mutable_conditions(), type, "True", "Done", "",
                                   base::system_now());
        }
        update(*claim, next, "status");
    }
}

void Agents::create(const std::string& yaml) {
    const auto value = *api::parse_yaml(yaml);
    const auto& resource = *resource_named(value.at("kind").as_string());
    const std::shared_ptr<api::Message> object(resource.prototype().New());
    CHECK(api::from_value(value, object.get()).has_value());
    writes_.push_back(without_result(client_->create(resource, object)));
}

void Agents::update(const api::Message& before, const api::Message& after,
                    std::string subresource) {
    if (api::same(before, after)) return;
    writes_.push_back(without_result(client_->update(api::resource_of(after.GetDescriptor()),
                                                     api::clone(after), std::move(subresource))));
}

void Agents::remove(const api::Message& object) {
    const auto& meta = api::meta_of(object);
    writes_.push_back(client_->remove(api::resource_of(object.GetDescriptor()), meta.namespace_(),
                                      meta.name(), {.grace_period_seconds = 0, .uid = meta.uid()}));
}

}  // namespace cluster_sim
