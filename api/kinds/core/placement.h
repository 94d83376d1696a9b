#pragma once
// Rules of where pods may run: beside what, and how evenly. Pure.

#include "api/v1.h"
#include "api/kinds/place.h"

namespace k8s::io::api::core::v1 {
class Affinity;
class PodSpec;
}  // namespace k8s::io::api::core::v1

namespace kinds {

void check_affinity(const api::core::Affinity& affinity, const Place& at);
// `at`: the constraints.
void check_spread(const api::core::PodSpec& pod, const Place& at);

}  // namespace kinds
