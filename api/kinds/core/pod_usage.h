#pragma once
// What a pod asks for and may use, as a whole. Pure.

#include <google/protobuf/map.h>

#include <optional>
#include <string>

#include "api/quantity.h"
#include "api/v1.h"

namespace k8s::io::api::core::v1 {
class PodSpec;
}

namespace kinds {

// By resource.
using ResourceAmounts = google::protobuf::Map<std::string, api::resource::Quantity>;

struct PodUsage {
    ResourceAmounts requests;
    ResourceAmounts limits;
};

// api::container_requests() and api::container_limits() in their API representation.
PodUsage usage_of_containers(const api::core::PodSpec& pod);

// Nullopt where nothing is said.
std::optional<api::Quantity> amount_of(const ResourceAmounts& from, const std::string& resource);

}  // namespace kinds
