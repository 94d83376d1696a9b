#pragma once
// What controllers ask of pods. Pure; any thread, where nothing else is said.

#include <chrono>
#include <optional>
#include <string_view>
#include <vector>

#include "api/object.h"
#include "api/pod.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/client/informer.h"

namespace controllers {

using WallTime = std::chrono::system_clock::time_point;
using PodPtr = api::Ptr<api::core::Pod>;
using Pods = std::vector<PodPtr>;

// Null when there is none.
const api::core::PodCondition* pod_condition(const api::core::Pod& pod, std::string_view type);
bool is_ready(const api::core::Pod& pod);
// Ready for at least so long.
bool is_available(const api::core::Pod& pod, std::chrono::seconds min_ready, WallTime now);
// Until the first of the ready pods becomes available; nullopt if none will. At most a minute,
// because the wall clock may be set.
std::optional<base::Millis> time_until_available(const Pods& pods, std::chrono::seconds min_ready,
                                                 WallTime now);
// Neither finished nor on its way out.
bool is_active(const api::core::Pod& pod);

// Says why somebody other than its owner deletes the pod.
void set_disruption_target(api::core::Pod* pod, const char* reason, const char* message,
                           WallTime now);

// Whether something could not be made because its namespace goes: nothing is wrong with its maker.
bool is_ending_namespace(const base::Error& error);

// The index of a pod informer by the node that the pod is bound to. The informer's loop.
inline constexpr std::string_view kByNode = "node";
void index_by_node(api::Informer& pods);

// The objects that `owner` controls, from an informer with index_by_controller(). Only those in its
// namespace count: any tenant can put its UID into an owner reference. The informer's loop.
std::vector<api::ObjectPtr> controlled_by(const api::Informer& informer, const api::Message& owner);

std::shared_ptr<api::core::Pod> without_finalizer(const api::core::Pod& pod,
                                                  std::string_view finalizer);

// A pod of the template, owned by `owner`. Its name is generated from the owner's.
std::shared_ptr<api::core::Pod> pod_from_template(const api::core::PodTemplateSpec& pod_template,
                                                  const api::Message& owner);

// Makes `owner` the controller of an orphan, which may already name it as a plain owner.
void set_controller(api::meta::ObjectMeta* orphan, const api::Message& owner);

}  // namespace controllers
