#pragma once
// The kinds that the model reads, and the facts about pods and nodes that all its parts share.
// Pure.

#include <string>
#include <vector>

#include "api/object.h"
#include "api/pod.h"
#include "api/proto/apps_v1.pb.h"
#include "api/proto/core_v1_node.pb.h"
#include "api/proto/core_v1_persistentvolume.pb.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/proto/policy_v1.pb.h"
#include "controllers/workloads/rollout.h"
#include "scheduler/objects.h"

namespace simulate {

using api::core::Node;
using api::core::Pod;
using controllers::kTemplateHash;
using scheduler::Objects;
using NodePtr = api::Ptr<Node>;
using PodPtr = api::Ptr<Pod>;
using Pdb = api::policy::PodDisruptionBudget;

inline constexpr const char* kZoneLabel = "topology.kubernetes.io/zone";
inline constexpr const char* kHostLabel = "kubernetes.io/hostname";
// On a pod whose controller does not run in the simulation: that controller, as "Kind name".
inline constexpr const char* kAbsentOwner = "simulate.coxswain.io/owner";

// In the order of loading.
const std::vector<const api::ResourceInfo*>& modeled_resources();
bool is_modeled(const api::ResourceInfo& resource);
// By a key of the datastore. Null for other resources.
const api::ResourceInfo* modeled_resource_at(std::string_view key);

// The condition of that type in an object's status if it has this `status`; otherwise null.
template <class Object>
auto find_condition(const Object& object, std::string_view type, std::string_view status = "True")
    -> decltype(&object.status().conditions(0)) {
    for (const auto& condition : object.status().conditions())
        if (condition.type() == type && condition.status() == status) return &condition;
    return nullptr;
}

// "Deployment default/web". Workloads are known by this name.
std::string id_of(const api::Message& object);
struct ObjectId {
    static ObjectId parse(std::string_view id);

    std::string kind;
    std::string key;
};
// Its Deployment, or else its controller, present or absent, or else the pod itself.
std::string workload_of(const Pod& pod);
// The Deployment, StatefulSet, DaemonSet or Pod with that ID; otherwise null.
api::ObjectPtr find_workload(const std::string& id, const Objects& objects);
// Whether it is ready and not terminating, and its node is up.
bool is_serving(const Pod& pod, const Objects& objects);
// A DaemonSet's pod or a static one. A drain leaves it, and it does not make its node busy.
bool is_node_agent(const Pod& pod);
// Whether it is meant to stay available: it is neither an agent nor a Job's.
bool is_replica(const Pod& pod);
// Why it was evicted, preempted or collected; "" if it was not.
std::string_view disruption_of(const Pod& pod);
std::vector<api::Ptr<Pdb>> pdbs_of(const Pod& pod, const Objects& objects);
// The bound PVs of its PVCs.
std::vector<api::Ptr<api::core::PersistentVolume>> volumes_of(const Pod& pod,
                                                              const Objects& objects);
// Whether it cannot start, because a pod on another node holds its ReadWriteOnce volume.
bool waits_for_volume(const Pod& pod, const Objects& objects);

std::string zone_of(const Node& node);
// Whether it exists and its kubelet runs, whatever the control plane has noticed.
bool is_up(const NodePtr& node);

}  // namespace simulate
