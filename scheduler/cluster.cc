#include "scheduler/cluster.h"

#include <algorithm>
#include <unordered_map>

#include "api/proto/core_v1_config.pb.h"
#include "api/proto/storage_v1.pb.h"
#include "api/util.h"

namespace scheduler {
namespace {

std::string zone_of(const NodeInfo& node) {
    std::string out;
    for (const auto& [name, old_name] :
         {std::pair{"topology.kubernetes.io/region", "failure-domain.beta.kubernetes.io/region"},
          std::pair{"topology.kubernetes.io/zone", "failure-domain.beta.kubernetes.io/zone"}}) {
        auto it = node.labels().find(name);
        if (it == node.labels().end()) it = node.labels().find(old_name);
        if (it != node.labels().end()) out += it->second;
        out += ' ';
    }
    return out;
}

bool is_older(const api::Message& a, const api::Message& b) {
    return api::meta_of(a).uid() == api::meta_of(b).uid() &&
           api::version_of(a) < api::version_of(b);
}

}  // namespace

void Cluster::forget_layout() {
    in_order_.clear();
    domains_.clear();
    memos_.clear();
}

NodeInfo& Cluster::info(const std::string& name) {
    const auto [it, is_new] = nodes_.try_emplace(name);
    NodeInfo& node = it->second;
    if (!is_new) return node;
    if (free_slots_.empty()) {
        free_slots_.push_back(by_slot_.size());
        by_slot_.push_back(nullptr);
    }
    node.identify(free_slots_.back(), &it->first);
    free_slots_.pop_back();
    by_slot_[node.slot()] = &node;
    node.set_nominated(nominated_to(name));
    return node;
}

void Cluster::drop_if_unused(const NodeInfo& node) {
    if (node.has_node() || !node.pods().empty()) return;
    free_slots_.push_back(node.slot());
    by_slot_[node.slot()] = nullptr;
    nodes_.erase(nodes_.find(node.name()));
}

void Cluster::set_node(NodePtr node, NodeImages images) {
    auto& old = info(node->metadata().name());
    if (!old.has_node() || !same_labels(old.labels(), node->metadata().labels())) forget_layout();
    if (images == nullptr) {
        Interner<std::string> names;
        images = read_node_images(*node, &names);
    }
    images_.set(old.slot(), std::move(images));
    old.set_node(std::move(node));
}

// Pods may still stand on it: the entry goes with the last of them.
void Cluster::remove_node(const std::string& name) {
    const auto it = nodes_.find(name);
    if (it == nodes_.end()) return;
    forget_layout();
    images_.set(it->second.slot(), nullptr);
    it->second.set_node(nullptr);
    drop_if_unused(it->second);
}

const Nodes& Cluster::nodes() const {
    if (!in_order_.empty()) return in_order_;
    std::map<std::string, Nodes> zones;
    std::size_t longest = 0;
    for (const auto& [name, info] : nodes_) {
        if (!info.has_node()) continue;
        auto& zone = zones[zone_of(info)];
        zone.push_back(&info);
        longest = std::max(longest, zone.size());
    }
    for (std::size_t i = 0; i < longest; ++i)
        for (const auto& [name, zone] : zones)
            if (i < zone.size()) in_order_.push_back(zone[i]);
    return in_order_;
}

const NodeInfo* Cluster::node(const std::string& name) const {
    const auto it = nodes_.find(name);
    return it == nodes_.end() || !it->second.has_node() ? nullptr : &it->second;
}

void Cluster::count_pod(const PodInfo& pod, const NodeInfo& node, int sign) {
    counts_.change(*pod.shape, node.slot(), sign);
    terms_.change(*pod.shape, node.slot(), sign);
}

void Cluster::place(const PodInfoPtr& pod, const std::string& node) {
    const auto it = pods_.find(pod->key);
    NodeInfo* on = nullptr;
    if (it != pods_.end() && it->second.node->name() == node &&
        it->second.pod->shape->deleting == pod->shape->deleting &&
        it->second.pod->uid() == pod->uid()) {
        const Placed old = it->second;
        on = old.node;
        assumed_.erase(pod->key);
        pods_.erase(it);
        on->remove(*old.pod);
        // Most changes are of the status, and leave the shape as it is.
        if (old.pod->shape != pod->shape) {
            count_pod(*old.pod, *on, -1);
            count_pod(*pod, *on, 1);
        }
    } else {
        remove_pod(pod->key);
        on = &info(node);
        count_pod(*pod, *on, 1);
    }
    on->add(pod);
    pods_.emplace(std::string_view(pod->key), Placed{on, pod});
}

void Cluster::set_pod(const PodInfoPtr& pod) {
    if (pod->node.empty() && !pod->terminal && is_assumed(pod->key)) return;
    if (pod->node.empty() || pod->terminal) return remove_pod(pod->key);
    place(pod, pod->node);
}

void Cluster::remove_pod(const std::string& key) {
    assumed_.erase(key);
    const auto it = pods_.find(key);
    if (it == pods_.end()) return;
    const Placed old = it->second;
    pods_.erase(it);
    preempted_.erase(key);
    count_pod(*old.pod, *old.node, -1);
    old.node->remove(*old.pod);
    drop_if_unused(*old.node);
}

PodInfoPtr Cluster::placed(const std::string& key) const {
    const auto it = pods_.find(key);
    return it == pods_.end() ? nullptr : it->second.pod;
}

std::string Cluster::node_of(const std::string& key) const {
    const auto it = pods_.find(key);
    return it == pods_.end() ? "" : it->second.node->name();
}

void Cluster::assume(const PodInfoPtr& pod, const std::string& node) {
    place(pod, node);
    assumed_.insert(pod->key);
}

void Cluster::forget(const std::string& key) {
    if (is_assumed(key)) remove_pod(key);
}

void Cluster::link_nominated(const std::string& node) {
    if (const auto it = nodes_.find(node); it != nodes_.end())
        it->second.set_nominated(nominated_to(node));
}

void Cluster::nominate(const PodInfoPtr& pod, const std::string& node) {
    const auto it = nominations_.find(pod->key);
    if (it != nominations_.end()) {
        const auto old = nominated_to_.find(it->second);
        old->second.erase(pod->key);
        if (old->second.empty()) nominated_to_.erase(old);
        link_nominated(it->second);
        nominations_.erase(it);
    }
    if (node.empty()) return;
    nominations_[pod->key] = node;
    nominated_to_[node][pod->key] = pod;
    link_nominated(node);
}

std::string Cluster::nominated(const std::string& key) const {
    const auto it = nominations_.find(key);
    return it == nominations_.end() ? "" : it->second;
}

const NominatedPods* Cluster::nominated_to(const std::string& node) const {
    const auto it = nominated_to_.find(node);
    return it == nominated_to_.end() ? nullptr : &it->second;
}

void Cluster::set_preempted(const PodInfo& pod, bool preempted) {
    if (preempted && pods_.contains(pod.key))
        preempted_.insert(pod.key);
    else
        preempted_.erase(pod.key);
}

bool Cluster::awaits_victims(const PodInfo& pod) const {
    const auto* on = node(nominated(pod.key));
    return on != nullptr && std::ranges::any_of(on->pods(), [&](const PodInfoPtr& other) {
               return other->priority < pod.priority &&
                      ((other->shape->deleting && other->preempted) || is_preempted(*other));
           });
}

void Cluster::set_object(const api::ObjectPtr& object) {
    const auto known = objects_.known(*object);
    if (known != nullptr && is_older(*object, *known)) return;
    // Terms of pod affinity may choose namespaces by their labels.
    if (object->GetDescriptor() == api::core::Namespace::descriptor() &&
        !same_labels(namespace_labels(api::meta_of(*object).name()),
                     api::meta_of(*object).labels()))
        counts_.clear();
    note_attachment(*object, true);
    devices_.change(known, object);
    objects_.set(object);
}

void Cluster::remove_object(const api::Message& object) {
    // Pods that outlive their namespace are matched without its labels.
    if (object.GetDescriptor() == api::core::Namespace::descriptor()) counts_.clear();
    note_attachment(object, false);
    if (const auto known = objects_.known(object)) devices_.change(known, nullptr);
    objects_.remove(object);
}

// Its node never changes.
void Cluster::note_attachment(const api::Message& object, bool is_there) {
    if (object.GetDescriptor() != api::storage::VolumeAttachment::descriptor()) return;
    const auto& attachment = api::as<api::storage::VolumeAttachment>(object);
    auto& of_node = attachments_[attachment.spec().nodename()];
    if (is_there)
        of_node.insert(attachment.metadata().name());
    else
        of_node.erase(attachment.metadata().name());
    if (of_node.empty()) attachments_.erase(attachment.spec().nodename());
}

const std::set<std::string>& Cluster::attachments_of(const std::string& node) const {
    static const std::set<std::string> kNone;
    const auto it = attachments_.find(node);
    return it == attachments_.end() ? kNone : it->second;
}

const api::Labels& Cluster::namespace_labels(const std::string& name) const {
    static const api::Labels kNone;
    const auto found = objects_.get<api::core::Namespace>(name);
    return found == nullptr ? kNone : found->metadata().labels();
}

std::shared_ptr<const Domains> Cluster::domains(const std::string& label) const {
    if (const auto* known = domains_.find(label)) return *known;
    auto made = std::make_shared<Domains>();
    made->of.assign(by_slot_.size(), -1);
    std::unordered_map<std::string_view, int> values;
    for (const auto* node : nodes()) {
        const auto it = node->labels().find(label);
        if (it == node->labels().end()) {
            made->covers_all_nodes = false;
            continue;
        }
        made->of[node->slot()] =
            values.emplace(it->second, static_cast<int>(values.size())).first->second;
    }
    made->count = values.size();
    domains_.put(label, made, sizeof(Domains) + made->of.size() * sizeof(int));
    return made;
}

std::shared_ptr<const CountBySlot> Cluster::count(const PodQuery& query) const {
    return counts_.of(query);
}

std::shared_ptr<NodeMemo> Cluster::memo(const std::string& id) const {
    if (const auto* known = memos_.find(id)) return *known;
    auto out = std::make_shared<NodeMemo>();
    memos_.put(id, out, sizeof(NodeMemo) + by_slot_.size() * sizeof(std::int64_t));
    return out;
}

}  // namespace scheduler
