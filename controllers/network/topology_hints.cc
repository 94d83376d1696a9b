#include "controllers/network/topology_hints.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>

#include "api/conditions.h"
#include "api/quantity.h"

namespace controllers {
namespace {

using api::discovery::Endpoint;

// An endpoint may receive this much of its fair share of the traffic.
constexpr double kMaxLoad = 1.2;

// By zone, how many more endpoints it has than it should; negative if it lacks some.
using Surplus = std::map<std::string, double>;

base::Result<Surplus> surplus_by_zone(const ZoneShares& shares,
                                      const std::vector<Endpoint*>& ready) {
    if (shares.empty())
        return base::unavailable(
            "Insufficient Node information: allocatable CPU or zone not specified on one or more "
            "nodes");
    const auto too_few = [&](std::string_view why) {
        return base::unavailable(
            fmt::format("{} ({} endpoints, {} zones)", why, ready.size(), shares.size()));
    };
    if (ready.size() < shares.size()) return too_few("Insufficient number of endpoints");
    const auto total = static_cast<double>(ready.size());
    Surplus out;
    double needed = 0;
    for (const auto& [zone, share] : shares) {
        const double minimum = std::ceil(share * total * (1 / kMaxLoad));
        needed += minimum;
        out[zone] = -std::max(share * total, minimum);
    }
    if (needed > total)
        return too_few(
            "Unable to allocate minimum required endpoints to each zone without exceeding overload "
            "threshold");
    for (const auto* endpoint : ready) {
        if (endpoint->zone().empty())
            return base::unavailable("One or more endpoints do not have a zone specified");
        if (const auto it = out.find(endpoint->zone()); it != out.end()) ++it->second;
    }
    return out;
}

}  // namespace

bool wants_topology_hints(const api::core::Service& service) {
    const auto mode =
        api::annotation(service, "service.kubernetes.io/topology-aware-hints",
                        api::annotation(service, "service.kubernetes.io/topology-mode"));
    return mode == "Auto" || mode == "auto";
}

std::optional<NodeCapacity> capacity_of(const api::core::Node& node) {
    const auto& labels = node.metadata().labels();
    const bool ready = api::is_condition_true(node.status().conditions(), "Ready");
    if (!ready || labels.contains("node-role.kubernetes.io/control-plane") ||
        labels.contains("node-role.kubernetes.io/master"))
        return std::nullopt;
    NodeCapacity out;
    out.zone = api::label(node, "topology.kubernetes.io/zone");
    if (const auto cpu = node.status().allocatable().find("cpu");
        cpu != node.status().allocatable().end())
        out.cpu = api::Quantity::from(cpu->second).as_double();
    return out;
}

ZoneShares zone_shares(const std::vector<api::Ptr<api::core::Node>>& nodes) {
    ZoneShares out;
    double total = 0;
    for (const auto& node : nodes) {
        const auto capacity = capacity_of(*node);
        if (!capacity) continue;
        if (capacity->zone.empty() || capacity->cpu <= 0) return {};
        out[capacity->zone] += capacity->cpu;
        total += capacity->cpu;
    }
    if (out.size() < 2) return {};
    for (auto& [zone, share] : out)
        share /= total;
    return out;
}

base::Status add_topology_hints(const ZoneShares& shares,
                                std::vector<api::discovery::EndpointSlice>* slices) {
    std::vector<Endpoint*> ready;
    for (auto& slice : *slices)
        for (auto& endpoint : *slice.mutable_endpoints())
            if (endpoint.conditions().ready()) ready.push_back(&endpoint);
    TRY(Surplus surplus, surplus_by_zone(shares, ready));
    // By zone, the other zones that its first endpoints serve.
    std::map<std::string, std::vector<std::string>> lent;
    const auto by_surplus = [](const auto& a, const auto& b) { return a.second < b.second; };
    for (;;) {
        const auto [poorest, richest] =
            std::minmax_element(surplus.begin(), surplus.end(), by_surplus);
        const double spare = richest->second;
        const double lacking = -poorest->second;
        if (std::min(spare, lacking) < 0.5 || std::max(spare, lacking) < 1) break;
        lent[richest->first].push_back(poorest->first);
        --richest->second;
        ++poorest->second;
    }
    for (auto* endpoint : ready) {
        auto& others = lent[endpoint->zone()];
        endpoint->mutable_hints()->add_forzones()->set_name(others.empty() ? endpoint->zone()
                                                                           : others.back());
        if (!others.empty()) others.pop_back();
    }
    return {};
}

}  // namespace controllers
