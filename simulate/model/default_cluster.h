#pragma once
// The default cluster: what manifests run on if they come without nodes. It has what they refer
// to, so that their pods can start. What is added is noted in the input's caveats. Pure.

#include <vector>

#include "simulate/model/scenario.h"

namespace simulate {

// Pools of equal nodes in the same three or more zones. Together, they have the labels, zones and
// extended resources that the pods require, and each zone has room for all pods, up to a limit.
// Also adds a default StorageClass of zonal volumes.
base::Result<std::vector<NodePool>> make_default_cluster(Input* input);

// Adds the StorageClasses, PriorityClasses and RuntimeClasses that the input names, but lacks.
base::Status add_missing_classes(Input* input);

// Gives each workload that an HPA or a custom resource scales the fewest replicas that this allows,
// but at least one.
void scale_to_minimum(Input* input);

}  // namespace simulate
