#pragma once
// Rules of a pod's containers, of all three lists. Pure.

#include <map>
#include <set>
#include <string>
#include <string_view>

#include "api/v1.h"
#include "api/kinds/place.h"

namespace k8s::io::api::core::v1 {
class PodSpec;
class VolumeSource;
}  // namespace k8s::io::api::core::v1

namespace kinds {

// What containers are checked against.
struct CheckedPod {
    const api::core::PodSpec& spec;
    // Of a workload; a pod itself has a few rules more.
    bool is_template = false;
    // Volumes without faults, by name. Null: a claim that each pod of a stateful set gets.
    std::map<std::string_view, const api::core::VolumeSource*> volumes;
    // Names of spec.resourceClaims.
    std::set<std::string_view> claims;
};

void check_containers(const CheckedPod& pod, const Place& spec);
// Ports of a pod without a network of its own are the node's.
void check_host_network(const CheckedPod& pod, const Place& spec);

}  // namespace kinds
