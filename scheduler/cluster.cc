#include "scheduler/cluster.h"

#include <algorithm>

#include "api/pod.h"
#include "api/proto/core_v1_config.pb.h"
#include "api/proto/storage_v1.pb.h"
#include "api/util.h"

namespace scheduler {
namespace {

// Labels that somebody asked for and nobody will again are forgotten with all others.
constexpr std::size_t kMostLabels = 256;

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
}

NodeInfo& Cluster::info(const std::string& name) {
    const auto it = nodes_.find(name);
    if (it != nodes_.end()) return it->second;
    std::size_t slot = next_slot_;
    if (free_slots_.empty()) {
        ++next_slot_;
    } else {
        slot = free_slots_.back();
        free_slots_.pop_back();
    }
    return nodes_.emplace(name, NodeInfo(slot)).first->second;
}

void Cluster::drop_if_unused(std::map<std::string, NodeInfo>::iterator it) {
    if (it->second.has_node() || !it->second.pods().empty()) return;
    free_slots_.push_back(it->second.slot());
    nodes_.erase(it);
}

void Cluster::count_images(const NodeInfo& node, int sign) {
    for (const auto& [name, size] : node.images()) {
        auto& count = images_[name];
        count += static_cast<std::size_t>(sign);
        if (count == 0) images_.erase(name);
    }
}

void Cluster::set_node(NodePtr node) {
    auto& old = info(node->metadata().name());
    if (!old.has_node() || !same_labels(old.labels(), node->metadata().labels())) forget_layout();
    count_images(old, -1);
    old.set_node(std::move(node));
    count_images(old, 1);
}

// Pods may still stand on it: the entry goes with the last of them.
void Cluster::remove_node(const std::string& name) {
    const auto it = nodes_.find(name);
    if (it == nodes_.end()) return;
    forget_layout();
    count_images(it->second, -1);
    it->second.set_node(nullptr);
    drop_if_unused(it);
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

void Cluster::place(const PodInfoPtr& pod, const std::string& node) {
    const auto it = pods_.find(pod->key);
    // Most changes are of the status.
    if (it != pods_.end() && it->second.node == node && it->second.pod->deleting == pod->deleting &&
        it->second.pod->pod->metadata().uid() == pod->pod->metadata().uid() &&
        same_labels(it->second.pod->labels(), pod->labels())) {
        assumed_.erase(pod->key);
        auto& on = nodes_.at(node);
        on.remove(*pod);
        on.add(pod);
        it->second.pod = pod;
        return;
    }
    remove_pod(pod->key);
    auto& on = info(node);
    on.add(pod);
    counts_.change(*pod, on.slot(), 1);
    terms_.change(*pod, on.slot(), 1);
    pods_[pod->key] = {node, pod};
}

void Cluster::set_pod(const PodInfoPtr& pod) {
    const auto& node = pod->pod->spec().nodename();
    const bool ended = api::is_terminal(*pod->pod);
    if (node.empty() && !ended && is_assumed(pod->key)) return;
    if (node.empty() || ended) return remove_pod(pod->key);
    place(pod, node);
}

void Cluster::remove_pod(const std::string& key) {
    assumed_.erase(key);
    const auto it = pods_.find(key);
    if (it == pods_.end()) return;
    const auto& pod = *it->second.pod;
    const auto node = nodes_.find(it->second.node);
    counts_.change(pod, node->second.slot(), -1);
    terms_.change(pod, node->second.slot(), -1);
    node->second.remove(pod);
    drop_if_unused(node);
    preempted_.erase(key);
    pods_.erase(it);
}

PodInfoPtr Cluster::placed(const std::string& key) const {
    const auto it = pods_.find(key);
    return it == pods_.end() ? nullptr : it->second.pod;
}

std::string Cluster::node_of(const std::string& key) const {
    const auto it = pods_.find(key);
    return it == pods_.end() ? "" : it->second.node;
}

void Cluster::assume(const PodInfoPtr& pod, const std::string& node) {
    place(pod, node);
    assumed_.insert(pod->key);
}

void Cluster::forget(const std::string& key) {
    if (is_assumed(key)) remove_pod(key);
}

void Cluster::nominate(const PodInfoPtr& pod, const std::string& node) {
    const auto it = nominations_.find(pod->key);
    if (it != nominations_.end()) {
        const auto old = nominated_to_.find(it->second);
        old->second.erase(pod->key);
        if (old->second.empty()) nominated_to_.erase(old);
        nominations_.erase(it);
    }
    if (node.empty()) return;
    nominations_[pod->key] = node;
    nominated_to_[node][pod->key] = pod;
}

std::string Cluster::nominated(const std::string& key) const {
    const auto it = nominations_.find(key);
    return it == nominations_.end() ? "" : it->second;
}

const std::map<std::string, PodInfoPtr>* Cluster::nominated_to(const std::string& node) const {
    const auto it = nominated_to_.find(node);
    return it == nominated_to_.end() ? nullptr : &it->second;
}

void Cluster::set_preempted(const PodInfo& pod, bool preempted) {
    if (preempted && pods_.contains(pod.key))
        preempted_.insert(pod.key);
    else
        preempted_.erase(pod.key);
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
    if (domains_.size() > kMostLabels) domains_.clear();
    auto& out = domains_[label];
    if (out != nullptr) return out;
    auto made = std::make_shared<Domains>();
    made->of.assign(slots(), -1);
    std::unordered_map<std::string_view, int> values;
    for (const auto* node : nodes()) {
        const auto it = node->labels().find(label);
        if (it == node->labels().end()) continue;
        made->of[node->slot()] =
            values.emplace(it->second, static_cast<int>(values.size())).first->second;
    }
    made->count = values.size();
    return out = made;
}

std::shared_ptr<const CountBySlot> Cluster::count(const PodQuery& query) const {
    return counts_.of(query, nodes_, slots());
}

std::size_t Cluster::nodes_with_image(const std::string& name) const {
    const auto it = images_.find(name);
    return it == images_.end() ? 0 : it->second;
}

}  // namespace scheduler
