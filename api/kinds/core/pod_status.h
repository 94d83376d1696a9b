#pragma once
// What nodes may say of their pods. Pure.

#include "api/v1.h"
#include "api/kinds/place.h"

namespace k8s::io::api::core::v1 {
class Pod;
class PodStatus;
}  // namespace k8s::io::api::core::v1

namespace kinds {

// Keeps of `old` what the writer left out.
void complete_pod_status(api::core::PodStatus* status, const api::core::PodStatus& old);
void check_pod_status(const api::core::Pod& pod, const api::core::Pod& old, const Place& at);

}  // namespace kinds
