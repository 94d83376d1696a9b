#include "simulate/model/nodes.h"

#include <re2/re2.h>

#include <algorithm>
#include <set>

#include "api/proto/core_v1_persistentvolume.pb.h"
#include "base/ascii.h"

namespace simulate {
namespace {

constexpr const char* kManagedPools[] = {"eks.amazonaws.com/nodegroup",
                                         "alpha.eksctl.io/nodegroup-name",
                                         "karpenter.sh/nodepool",
                                         "cloud.google.com/gke-nodepool",
                                         "kubernetes.azure.com/agentpool",
                                         "doks.digitalocean.com/node-pool",
                                         "kops.k8s.io/instancegroup",
                                         "worker.gardener.cloud/pool",
                                         "agentpool"};

std::string pool_label_of(const Node& node) {
    if (const auto own = api::annotation(node, kPoolAnnotation); !own.empty())
        return std::string(own);
    if (is_control_plane(node)) return "control-plane";
    const auto& labels = node.metadata().labels();
    for (const char* key : kManagedPools)
        if (labels.contains(key)) return labels.at(key);
    for (const char* key : {"pool", "nodepool"})
        if (labels.contains(key)) return labels.at(key);
    std::set<std::string> roles;
    for (const auto& [key, value] : labels)
        if (key.starts_with("node-role.kubernetes.io/"))
            roles.insert(key.substr(key.find('/') + 1));
    if (!roles.empty()) return *roles.begin();
    return std::string(api::label(node, "node.kubernetes.io/instance-type"));
}

// Whether it belongs to the pool, rather than to the state of some of its nodes.
bool is_pool_taint(const api::core::Taint& taint, const std::vector<NodePtr>& nodes) {
    static const RE2 kTransient(
        R"(node\.(cloudprovider\.)?kubernetes\.io/.*|.*ClusterAutoscaler|karpenter\.sh/.*)");
    const auto has_it = [&](const NodePtr& node) {
        return std::ranges::count(node->spec().taints(), taint.key(), &api::core::Taint::key) > 0;
    };
    return !RE2::FullMatch(taint.key(), kTransient) && std::ranges::all_of(nodes, has_it);
}

// The labels by which volumes are pinned to `node` alone.
std::set<std::string> pinning_labels(const Node& node, const Objects& objects) {
    std::set<std::string> out;
    for (const auto& volume : objects.all<api::core::PersistentVolume>())
        for (const auto& term : volume->spec().nodeaffinity().required().nodeselectorterms())
            for (const auto& rule : term.matchexpressions())
                if (!is_zone_label(rule.key()) && !rule.key().ends_with("/region"))
                    out.insert(rule.key());
    for (const NodePtr& other : objects.all<Node>())
        if (other->metadata().name() != node.metadata().name())
            std::erase_if(out, [&](const std::string& key) {
                return api::label(*other, key) == api::label(node, key);
            });
    return out;
}

bool is_etcd_member(const Pod& pod) {
    return !api::annotation(pod, "kubernetes.io/config.mirror").empty() &&
           (api::label(pod, "component") == "etcd" ||
            api::label(pod, "k8s-app").starts_with("etcd"));
}

}  // namespace

std::string pool_of(const Node& node) {
    static const RE2 kOthers("[^a-z0-9]+");
    std::string out = base::to_lower(pool_label_of(node)).substr(0, 50);
    RE2::GlobalReplace(&out, kOthers, "-");
    return out.empty() ? "nodes" : out;
}

bool is_in_managed_pool(const Node& node) {
    return !is_control_plane(node) && std::ranges::any_of(kManagedPools, [&](const char* key) {
        return node.metadata().labels().contains(key);
    });
}

bool is_control_plane(const Node& node) {
    const auto& labels = node.metadata().labels();
    return labels.contains(kControlPlaneRole) ||
           labels.contains("node-role.kubernetes.io/master") ||
           labels.contains("node-role.kubernetes.io/controlplane");
}

bool is_zone_label(const std::string& key) {
    static const RE2 kZone(".*/(zone|zone-id|k8s-zone|availability-zone|location)");
    return RE2::FullMatch(key, kZone);
}

NodesByName nodes_by(std::string (*group_of)(const Node&), const Objects& objects) {
    NodesByName out;
    for (const NodePtr& node : objects.all<Node>())
        out[group_of(*node)].push_back(node);
    return out;
}

Node node_like(const Node& model, const std::vector<NodePtr>& peers, const Objects& objects) {
    // These follow from the machine, whose capacity is copied too.
    static const RE2 kMachine(R"(((beta|node|feature\.node)\.)?kubernetes\.io/.*|karpenter\..*)");
    const auto pinning = pinning_labels(model, objects);
    Node out;
    auto& labels = *out.mutable_metadata()->mutable_labels();
    for (const auto& label : model.metadata().labels()) {
        const auto has_it = [&](const NodePtr& peer) {
            return api::label(*peer, label.first, kOwnName) == label.second;
        };
        const bool is_shared = std::ranges::all_of(peers, has_it);
        if (pinning.contains(label.first) ||
            (label.second == model.metadata().name() && (!is_shared || peers.size() < 2)))
            labels[label.first] = kOwnName;
        else if (is_shared || is_zone_label(label.first) || RE2::FullMatch(label.first, kMachine))
            labels.insert(label);
    }
    *out.mutable_status()->mutable_capacity() = model.status().allocatable();
    for (const auto& taint : model.spec().taints())
        if (is_pool_taint(taint, peers)) *out.mutable_spec()->add_taints() = taint;
    return out;
}

void move_to_zone(const std::string& zone, const Objects& objects, Node* node) {
    if (zone == zone_of(*node)) return;
    const auto nodes = objects.all<Node>();
    const auto there = std::ranges::find(nodes, zone, [](const NodePtr& n) { return zone_of(*n); });
    auto& labels = *node->mutable_metadata()->mutable_labels();
    labels[kZoneLabel] = zone;
    for (auto& [key, value] : labels)
        if (is_zone_label(key))
            value = there == nodes.end() ? zone : api::label(**there, key, zone);
}

void name_node(const std::string& name, Node* node) {
    node->mutable_metadata()->set_name(name);
    auto& labels = *node->mutable_metadata()->mutable_labels();
    labels[kHostLabel] = name;
    for (auto& [key, value] : labels)
        if (value == kOwnName) value = name;
}

void label_as_required(const api::core::PodSpec& pod, api::Labels* labels) {
    for (const auto& [key, value] : pod.nodeselector())
        (*labels)[key] = value;
    const auto& required =
        pod.affinity().nodeaffinity().requiredduringschedulingignoredduringexecution();
    if (required.nodeselectorterms().empty()) return;
    for (const auto& rule : required.nodeselectorterms(0).matchexpressions())
        if (rule.operator_() == "In" || rule.operator_() == "Exists")
            labels->insert({rule.key(), rule.values().empty() ? "" : rule.values(0)});
}

ControlPlane ControlPlane::of(const Mirror& mirror) {
    ControlPlane out;
    for (const NodePtr& node : mirror.objects().all<Node>()) {
        const bool is_server = is_control_plane(*node);
        if (is_server) out.servers.push_back(node);
        const auto is_member = [](const auto& entry) { return is_etcd_member(*entry.second); };
        if (node->metadata().labels().contains(kEtcdRole) ||
            (is_server && std::ranges::any_of(mirror.pods_on(node->metadata().name()), is_member)))
            out.etcd_members.push_back(node);
    }
    return out;
}

bool ControlPlane::is_available() const {
    return std::ranges::any_of(servers, is_up) &&
           (etcd_members.empty() || has_majority(etcd_members));
}

bool has_majority(const std::vector<NodePtr>& nodes) {
    return 2 * std::ranges::count_if(nodes, is_up) > std::ssize(nodes);
}

}  // namespace simulate
