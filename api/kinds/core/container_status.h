#pragma once
// What nodes may say of a pod's containers. Pure.

#include "api/v1.h"
#include "api/kinds/place.h"

namespace k8s::io::api::core::v1 {
class Pod;
}

namespace kinds {

// `at`: the pod's status.
void check_container_statuses(const api::core::Pod& pod, const api::core::Pod& old,
                              const Place& at);

}  // namespace kinds
