#pragma once
// Rules of security contexts, of pods and of containers. Pure.

#include "api/v1.h"
#include "api/kinds/place.h"

namespace k8s::io::api::core::v1 {
class PodSpec;
class SecurityContext;
}  // namespace k8s::io::api::core::v1

namespace kinds {

void check_container_security(const api::core::SecurityContext& context, const Place& at,
                              const api::core::PodSpec& pod);
// `spec`: the pod's.
void check_pod_security(const api::core::PodSpec& pod, const Place& spec);
// Namespaces and disks of the host are for its own users.
void check_host_users(const api::core::PodSpec& pod, const Place& spec);

}  // namespace kinds
