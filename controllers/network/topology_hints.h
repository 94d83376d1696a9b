#pragma once
// Zone hints for Services with service.kubernetes.io/topology-mode: Auto. Each zone gets a share of
// the ready endpoints in proportion to its allocatable CPU. Pure.

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "api/object.h"
#include "api/proto/core_v1_node.pb.h"
#include "api/proto/core_v1_service.pb.h"
#include "api/proto/discovery_v1.pb.h"
#include "base/result.h"

namespace controllers {

bool wants_topology_hints(const api::core::Service& service);

// What a node contributes; nullopt for control-plane nodes and nodes that are not ready.
struct NodeCapacity {
    std::string zone;
    double cpu = 0;
    bool operator==(const NodeCapacity&) const = default;
};
std::optional<NodeCapacity> capacity_of(const api::core::Node& node);

// Each zone's fraction of the CPU. Empty with fewer than two zones, or if a node that counts has no
// zone or no CPU.
using ZoneShares = std::map<std::string, double>;
ZoneShares zone_shares(const std::vector<api::Ptr<api::core::Node>>& nodes);

// Gives each ready endpoint of the slices, which have no hints, a zone. If hints would overload a
// zone, returns why and leaves the slices unchanged.
base::Status add_topology_hints(const ZoneShares& shares,
                                std::vector<api::discovery::EndpointSlice>* slices);

}  // namespace controllers
