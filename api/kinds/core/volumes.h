#pragma once
// Rules of a pod's volumes. Pure.

#include <string>

#include "api/v1.h"
#include "api/kinds/core/containers.h"
#include "api/kinds/place.h"

namespace kinds {

// Notes those without faults in `pod`: containers may use them. `name`: the pod's; "": of a
// template.
void check_pod_volumes(CheckedPod* pod, const Place& spec, const std::string& name);

}  // namespace kinds
