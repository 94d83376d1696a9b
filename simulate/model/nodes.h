#pragma once
// The pools and roles of nodes, and what a new node has in common with existing ones. Pure.

#include "api/selector.h"
#include "simulate/model/mirror.h"

namespace simulate {

// On the nodes of a scenario's pool: its name.
inline constexpr const char* kPoolAnnotation = "simulate.coxswain.io/pool";
inline constexpr const char* kEtcdRole = "node-role.kubernetes.io/etcd";
inline constexpr const char* kControlPlaneRole = "node-role.kubernetes.io/control-plane";
// In a template, this label value stands for the node's name.
inline constexpr const char* kOwnName = "$name";

// By its provider's label, its role or its instance type. The name is a DNS label.
std::string pool_of(const Node& node);
// Whether its provider upgrades it by replacing it.
bool is_in_managed_pool(const Node& node);
bool is_control_plane(const Node& node);
bool is_zone_label(const std::string& key);
// Groups them by pool_of() or zone_of().
using NodesByName = std::map<std::string, std::vector<NodePtr>>;
NodesByName nodes_by(std::string (*group_of)(const Node&), const Objects& objects);

// A node without a name that has the capacity of `model`, and the labels and taints that it shares
// with all `peers`. A label that identifies `model` identifies the new node after name_node().
Node node_like(const Node& model, const std::vector<NodePtr>& peers, const Objects& objects);
// Sets all its zone labels, to those of an existing node if the zone has one.
void move_to_zone(const std::string& zone, const Objects& objects, Node* node);
void name_node(const std::string& name, Node* node);
// Adds the labels of the pod's nodeSelector, and of the first term of its required node affinity.
void label_as_required(const api::core::PodSpec& pod, api::Labels* labels);

// The nodes that the control plane runs on. Both lists are empty if a provider hosts it.
struct ControlPlane {
    static ControlPlane of(const Mirror& mirror);
    // Whether one server and a majority of the etcd members are up.
    bool is_available() const;

    std::vector<NodePtr> servers;
    std::vector<NodePtr> etcd_members;
};
bool has_majority(const std::vector<NodePtr>& nodes);

}  // namespace simulate
