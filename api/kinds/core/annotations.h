#pragma once
// Rules of annotations: of their keys, and of those that say something of a pod, most of them from
// before there were fields for it. Pure.

#include <string>
#include <string_view>

#include "api/selector.h"
#include "api/v1.h"
#include "api/kinds/place.h"

namespace k8s::io::api::core::v1 {
class PodSpec;
}

namespace kinds {

inline constexpr const char* kMirrorPod = "kubernetes.io/config.mirror";
inline constexpr std::string_view kAppArmorOf = "container.apparmor.security.beta.kubernetes.io/";
inline constexpr const char* kSeccomp = "seccomp.security.alpha.kubernetes.io/pod";
inline constexpr std::string_view kSeccompOf = "container.seccomp.security.alpha.kubernetes.io/";

// Of any object; `at`: the map.
void check_annotation_keys(const api::Labels& annotations, const Place& at);
// Of a pod or a template.
void check_pod_annotations(const api::Labels& annotations, const api::core::PodSpec& pod,
                           const Place& at);
// A profile that an annotation and a field name has to be the same. `spec`: the pod's.
void check_profiles_agree(const api::Labels& annotations, const api::core::PodSpec& pod,
                          const Place& spec);
// Those that are new, or have another value.
api::Labels changed_annotations(const api::meta::ObjectMeta& now, const api::meta::ObjectMeta& old);
// What of a pod's annotations may not change.
void check_pod_annotations_update(const api::Labels& now, const api::Labels& old, const Place& at);

}  // namespace kinds
