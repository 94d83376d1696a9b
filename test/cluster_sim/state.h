#pragma once
// The true state of the simulated cluster: every stored object, decoded, as of the last revision.
// Everything in this directory runs on the one thread of a base::VirtualTime.

#include <map>
#include <set>
#include <string>
#include <vector>

#include "api/object.h"
#include "api/pod.h"
#include "api/proto/apps_v1.pb.h"
#include "api/proto/batch_v1.pb.h"
#include "api/proto/core_v1_config.pb.h"
#include "api/proto/core_v1_node.pb.h"
#include "api/proto/core_v1_persistentvolume.pb.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/proto/core_v1_service.pb.h"
#include "api/proto/policy_v1.pb.h"
#include "api/proto/resource_v1.pb.h"
#include "api/proto/storage_v1.pb.h"
#include "base/clock.h"
#include "base/loop.h"

namespace cluster_sim {

using namespace std::chrono_literals;
using api::apps::Deployment;
using api::apps::ReplicaSet;
using api::apps::StatefulSet;
using api::batch::Job;
using api::core::Node;
using api::core::Pod;
using api::core::ResourceQuota;
using api::core::Service;
using api::policy::PodDisruptionBudget;
using api::storage::VolumeAttachment;
using k8s::io::api::resource::v1::ResourceClaim;
using Pv = api::core::PersistentVolume;
using Pvc = api::core::PersistentVolumeClaim;
using Time = base::SteadyTime;

inline constexpr const char* kNamespace = "test";

// Ends the story's process with a finding. Shrinking keeps `rule` the same.
[[noreturn]] void violated(std::string_view rule, const std::string& detail);
// Prints a line with the virtual time, if is_verbose().
void trace(const std::string& line);
bool is_verbose();

// A built-in kind in its stored version, or Widget, the stories' custom resource. Null if unknown.
const api::ResourceInfo* resource_named(std::string_view kind);

struct Change {
    std::string kind;
    api::ObjectPtr before;  // null: created
    api::ObjectPtr after;   // null: removed
    std::string actor;      // "" for the API server itself
    std::int64_t revision = 0;

    const api::Message& object() const { return after ? *after : *before; }
    bool starts_deletion() const {
        return before && !api::is_deleting(*before) && (!after || api::is_deleting(*after));
    }
    std::string what() const { return kind + " " + api::key_of(object()); }
    // The actor, the object and the fields that changed.
    std::string describe() const;
};

class State {
  public:
    using Objects = std::map<std::string, api::ObjectPtr>;  // by api::key_of()

    // Takes a write to the datastore. Returns nullopt if the key is not an object's.
    std::optional<Change> apply(std::string_view key, std::optional<std::string_view> value,
                                std::int64_t revision);

    const std::map<std::string, Objects, std::less<>>& kinds() const { return kinds_; }
    const Objects& of(std::string_view kind) const;
    // These return null if the object does not exist.
    api::ObjectPtr find(std::string_view kind, const std::string& key) const;
    api::ObjectPtr owner(const api::meta::OwnerReference& reference) const;
    // By its name in kNamespace, or in no namespace.
    api::ObjectPtr named(std::string_view kind, const std::string& name) const;
    template <class T>
    api::Ptr<T> get(const std::string& name) const {
        return api::as<T>(named(T::descriptor()->name(), name));
    }

    // With a `controller`, only the objects that it controls.
    template <class T>
    std::vector<api::Ptr<T>> all(const api::Message* controller = nullptr) const {
        std::vector<api::Ptr<T>> out;
        for (const auto& [key, object] : of(T::descriptor()->name()))
            if (!controller || api::is_controlled_by(*object, api::meta_of(*controller).uid()))
                out.push_back(api::as<T>(object));
        return out;
    }

    // The unique names of the pod's attachable volumes; nullopt unless all its PVCs are bound.
    std::optional<std::set<std::string>> volumes_of(const Pod& pod) const;

  private:
    std::map<std::string, Objects, std::less<>> kinds_;
    std::map<std::string, Change, std::less<>> last_;  // by datastore key
};

// As in a node's status; "" if the volume needs no attaching.
std::string unique_name(const api::core::PersistentVolumeSpec& volume);

template <class T>
bool has_condition(const T& object, std::string_view type, std::string_view status = "True") {
    return std::ranges::any_of(object.status().conditions(), [&](const auto& condition) {
        return condition.type() == type && condition.status() == status;
    });
}
inline bool is_active(const Pod& pod) {
    return !api::is_terminal(pod) && !api::is_deleting(pod);
}
inline bool is_healthy(const Pod& pod) {
    return !api::is_deleting(pod) && has_condition(pod, "Ready");
}
bool selects(const PodDisruptionBudget& budget, const Pod& pod);
bool is_attached(const Node& node, const std::string& volume);

}  // namespace cluster_sim
