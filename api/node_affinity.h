#pragma once
// Which nodes a pod asks for: its nodeSelector, and terms of its node affinity. Pure.

#include "api/proto/core_v1_node.pb.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/v1.h"

namespace api {

bool matches_node(const core::NodeSelectorTerm& term, const core::Node& node);
// Whether one of its terms does.
bool matches_node(const core::NodeSelector& selector, const core::Node& node);
// nodeSelector, and what the node affinity requires.
bool wants_node(const core::PodSpec& pod, const core::Node& node);

}  // namespace api
