#pragma once
// Rules of how a container is asked whether it is well, and of what is done when it begins and
// ends. Pure.

#include "api/v1.h"
#include "api/kinds/place.h"

namespace k8s::io::api::core::v1 {
class Container;
class PodSpec;
}  // namespace k8s::io::api::core::v1

namespace kinds {

// `at`: the container.
void check_life(const api::core::Container& c, const Place& at, const api::core::PodSpec& pod);

}  // namespace kinds
