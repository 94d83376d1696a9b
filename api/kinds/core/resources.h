#pragma once
// Rules of what pods and claims ask for: names and amounts of resources. Pure.

#include <set>
#include <string_view>

#include "api/v1.h"
#include "api/kinds/place.h"

namespace k8s::io::api::core::v1 {
class PodSpec;
class ResourceRequirements;
}  // namespace k8s::io::api::core::v1
namespace k8s::io::apimachinery::pkg::api::resource {
class Quantity;
}

namespace kinds {

// Kubernetes' own: without a domain, or with its one.
bool is_native_resource(std::string_view name);
// Others', of which a node has whole ones.
bool is_extended_resource(std::string_view name);

// `claims`: the names that the pod has.
void check_resources(const api::core::ResourceRequirements& resources, const Place& at,
                     const std::set<std::string_view>& claims);
// Of a pod as a whole: spec.resources, which is `at`.
void check_pod_level_resources(const api::core::PodSpec& pod, const Place& at,
                               const std::set<std::string_view>& claims);
// Of a pod's overhead: as check_resources() has one entry of a container.
void check_container_resource(std::string_view name, const api::resource::Quantity& amount,
                              const Place& at);

}  // namespace kinds
