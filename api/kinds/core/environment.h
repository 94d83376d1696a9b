#pragma once
// Rules of what containers find in their environment, and of references to a pod's own fields,
// which files of the downward API have too. Pure.

#include "api/v1.h"
#include "api/kinds/core/containers.h"
#include "api/kinds/place.h"

namespace k8s::io::api::core::v1 {
class Container;
class EphemeralContainerCommon;
class ObjectFieldSelector;
class ResourceFieldSelector;
}  // namespace k8s::io::api::core::v1

namespace kinds {

// `at`: the container.
void check_environment(const api::core::Container& c, const Place& at, const CheckedPod& pod);
void check_environment(const api::core::EphemeralContainerCommon& c, const Place& at,
                       const CheckedPod& pod);

// Which of the pod's own fields it names: one of `allowed`, or a label or annotation.
void check_field_reference(const api::core::ObjectFieldSelector& reference, const Place& at,
                           Place::Words allowed);
// `needs_container`: outside of one.
void check_resource_reference(const api::core::ResourceFieldSelector& reference, const Place& at,
                              bool needs_container);

}  // namespace kinds
