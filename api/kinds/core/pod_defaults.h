#pragma once
// What is filled in for pods, and for their templates in all kinds that make pods.

#include "api/pod.h"
#include "api/kinds/defaults.h"

namespace kinds {

Defaults pod_defaults();

// Derives the missing pod-level requests and limits from the containers, if the pod sets any. It
// follows admission, which may add containers or set their resources.
void complete_pod_level_resources(api::core::PodSpec* spec);

}  // namespace kinds
