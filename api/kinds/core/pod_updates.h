#pragma once
// What of a pod may still change once it is made, and what its writer is told who tries more. Pure.

#include <string_view>

#include "api/v1.h"
#include "api/kinds/place.h"

namespace k8s::io::api::core::v1 {
class Pod;
}

namespace kinds {

// The object itself.
void check_pod_update(const api::core::Pod& pod, const api::core::Pod& old, const Place& at);
void check_ephemeral_containers(const api::core::Pod& pod, const api::core::Pod& old,
                                const Place& at);
void check_pod_resize(const api::core::Pod& pod, const api::core::Pod& old, const Place& at);

}  // namespace kinds
