#pragma once
// How sure a pod may be of what it uses: Guaranteed, Burstable or BestEffort. Pure.

#include <string>

#include "api/v1.h"

namespace k8s::io::api::core::v1 {
class PodSpec;
}

namespace kinds {

// From what it, or its containers, ask for and may use at most. What is limited is also asked for.
std::string qos_class(const api::core::PodSpec& pod);

}  // namespace kinds
