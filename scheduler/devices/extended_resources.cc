#include "scheduler/devices/extended_resources.h"

#include <fmt/format.h>

#include <algorithm>

namespace scheduler {
namespace {

constexpr const char* kExtendedClaimAnnotation = "resource.kubernetes.io/extended-resource-claim";
// The API's limit. The allocator rejects a claim with more.
constexpr std::size_t kMaxClaimRequests = 32;

// One container's request for one resource.
struct ContainerDemand {
    const std::string* container = nullptr;
    int position = 0;     // init containers first
    std::string request;  // its name in the claim
    std::int64_t count = 0;
};

struct PodDemands {
    std::vector<ContainerDemand> running;  // containers and sidecars
    std::vector<ContainerDemand> init;
};

PodDemands demands_of(const api::core::PodSpec& spec, const std::string& resource) {
    PodDemands out;
    const int inits = spec.initcontainers_size();
    for (int i = 0; i < inits + spec.containers_size(); ++i) {
        const auto& container = i < inits ? spec.initcontainers(i) : spec.containers(i - inits);
        const auto& requests = container.resources().requests();
        const auto it = requests.find(resource);
        const auto count = it == requests.end() ? 0 : api::Quantity::from(it->second).value();
        if (count <= 0) continue;
        const auto rank = std::count_if(requests.begin(), requests.end(),
                                        [&](const auto& other) { return other.first < resource; });
        auto& list = i < inits && container.restartpolicy() != "Always" ? out.init : out.running;
        list.push_back(
            {&container.name(), i, fmt::format("container-{}-request-{}", i, rank), count});
        if (out.running.size() > kMaxClaimRequests) break;
    }
    return out;
}

// Returns the demands that become requests. An init container borrows the devices of containers
// that start after it, and all init containers share one request for what they still lack.
std::vector<ContainerDemand> map_containers(const api::core::PodSpec& spec,
                                            const std::string& resource,
                                            api::core::PodExtendedResourceClaimStatus* status) {
    const auto map = [&](const ContainerDemand& user, const ContainerDemand& provider) {
        auto* mapping = status->add_requestmappings();
        mapping->set_containername(*user.container);
        mapping->set_resourcename(resource);
        mapping->set_requestname(provider.request);
    };
    PodDemands demands = demands_of(spec, resource);
    for (const auto& one : demands.running)
        map(one, one);
    ContainerDemand largest;
    for (auto& one : demands.init) {
        for (const auto& lender : demands.running) {
            if (lender.position < one.position || one.count <= 0) continue;
            map(one, lender);
            one.count -= lender.count;
        }
        if (one.count > largest.count) largest = one;
    }
    for (const auto& one : demands.init)
        if (one.count > 0) map(one, largest);
    if (largest.count > 0) demands.running.push_back(largest);
    return std::move(demands.running);
}

}  // namespace

bool is_backed_by_devices(const std::string& resource, const NodeInfo& node,
                          const Inventory& inventory) {
    return inventory.class_of(resource) != nullptr && node.allocatable().other(resource) == 0;
}

DeviceCount count_devices(const std::string& resource, const NodeInfo& node,
                          const Inventory& inventory) {
    const auto& selectors = inventory.class_of(resource)->spec().selectors();
    const auto pools = inventory.pools();
    std::int64_t budget = INT64_MAX;  // filtering has evaluated the same selectors
    DeviceCount out;
    for (const auto& offer : pools->within_reach(node.node())) {
        const auto selects = [&](const devices::DeviceSelector& selector) {
            const auto match = inventory.selectors().matches(
                selector.cel().expression(), offer.id.driver, *offer.device, &budget);
            return match && *match;
        };
        if (!std::ranges::all_of(selectors, selects)) continue;
        ++out.all;
        if (inventory.is_taken(offer.id)) ++out.allocated;
    }
    return out;
}

std::optional<DeviceGrant> extended_resource_claim(const api::core::Pod& pod,
                                                   const std::vector<std::string>& resources,
                                                   const Inventory& inventory) {
    api::core::PodExtendedResourceClaimStatus status;
    std::map<std::string, devices::ExactDeviceRequest> requests;
    for (const auto& resource : resources)
        for (const auto& demand : map_containers(pod.spec(), resource, &status)) {
            auto& exactly = requests[demand.request];
            exactly.set_deviceclassname(inventory.class_of(resource)->metadata().name());
            exactly.set_allocationmode("ExactCount");
            exactly.set_count(demand.count);
        }
    if (requests.empty()) return std::nullopt;
    auto claim = std::make_shared<devices::ResourceClaim>();
    for (const auto& [name, exactly] : requests) {
        auto* request = claim->mutable_spec()->mutable_devices()->add_requests();
        request->set_name(name);
        *request->mutable_exactly() = exactly;
    }
    constexpr std::size_t kMaxPrefix = 58;  // what the API server keeps of a generateName
    std::string prefix = (pod.metadata().name() + "-extended-resources-").substr(0, kMaxPrefix);
    if (prefix.back() == '.') prefix.back() = '-';
    auto* metadata = claim->mutable_metadata();
    metadata->set_namespace_(pod.metadata().namespace_());
    metadata->set_generatename(prefix);
    (*metadata->mutable_annotations())[kExtendedClaimAnnotation] = "true";
    *metadata->add_ownerreferences() = api::controller_ref(pod);
    metadata->mutable_ownerreferences(0)->clear_blockownerdeletion();
    return DeviceGrant{.claim = std::move(claim), .extended = std::move(status)};
}

bool is_extended_claim_of(const devices::ResourceClaim& claim, const api::core::Pod& pod) {
    return api::is_controlled_by(claim, pod.metadata().uid()) &&
           api::annotation(claim, kExtendedClaimAnnotation) == "true";
}

api::Ptr<devices::ResourceClaim> leftover_claim_of(const api::core::Pod& pod,
                                                   const Objects& objects) {
    api::Ptr<devices::ResourceClaim> out;
    objects.each_in<devices::ResourceClaim>(pod.metadata().namespace_(), [&](const auto& claim) {
        if (is_extended_claim_of(claim, pod) && !api::is_deleting(claim))
            out = objects.get<devices::ResourceClaim>(api::key_of(claim));
    });
    return out;
}

}  // namespace scheduler
