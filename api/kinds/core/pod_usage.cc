#include "api/kinds/core/pod_usage.h"

#include "api/pod.h"
#include "api/proto/core_v1_podspec.pb.h"

namespace kinds {

std::optional<api::Quantity> amount_of(const ResourceAmounts& from, const std::string& resource) {
    const auto found = from.find(resource);
    if (found == from.end()) return std::nullopt;
    return api::Quantity::from(found->second);
}

PodUsage usage_of_containers(const api::core::PodSpec& pod) {
    PodUsage out;
    for (const auto& [resource, amount] : api::container_requests(pod))
        out.requests[resource] = amount.to_message();
    for (const auto& [resource, amount] : api::container_limits(pod))
        out.limits[resource] = amount.to_message();
    return out;
}

}  // namespace kinds
