#include "simulate/report/usage.h"

#include <algorithm>
#include <cmath>

namespace simulate {
namespace {

constexpr std::int16_t kNodeAbsent = -2;  // null in the report
constexpr std::int16_t kNodeNotReady = -1;

void set_point(std::vector<std::int16_t>* timeline, std::size_t index, double requested,
               double allocatable) {
    constexpr double kMaxPercent = 999;
    timeline->resize(index, kNodeAbsent);
    timeline->push_back(allocatable <= 0 ? kNodeNotReady
                                         : static_cast<std::int16_t>(std::round(std::clamp(
                                               100 * requested / allocatable, 0.0, kMaxPercent))));
}

template <class Timelines>
json::object timelines_as_json(const Timelines& timelines, std::size_t length) {
    json::object out;
    for (const auto& [resource, points] : timelines) {
        auto& row = out[resource].emplace_array();
        row.resize(length);
        for (std::size_t i = 0; i < points.size(); ++i)
            if (points[i] != kNodeAbsent) row[i] = points[i];
    }
    return out;
}

}  // namespace

void Usage::set_node(const api::core::Node& node, bool exists) {
    NodeUsage& usage = nodes_[node.metadata().name()];
    usage.exists = exists;
    usage.ready = find_condition(node, "Ready") != nullptr;
    usage.zone = zone_of(node);
    usage.allocatable.clear();
    for (const auto& [name, text] : node.status().allocatable())
        if (name == "cpu" || name == "memory" || name.find('/') != std::string::npos)
            if (const auto amount = api::Quantity::from(text); amount.sign() > 0)
                usage.allocatable[name] = amount;
}

void Usage::replace(const Share& before, const Share& after, double now) {
    busy_seconds_ += busy_ * (now - std::exchange(counted_until_, now));
    for (const auto& [share, sign] : {std::pair(&before, -1), std::pair(&after, 1)}) {
        if (share->node.empty()) continue;
        NodeUsage& node = nodes_[share->node];
        for (const auto& [name, amount] : share->requests)
            node.requested[name] += sign > 0 ? amount : -amount;
        if (share->is_agent) continue;
        if (node.workload_pods == 0) ++busy_;
        node.workload_pods += sign;
        if (node.workload_pods == 0) --busy_;
    }
}

void Usage::sample() {
    const std::size_t index = ready_nodes_.size();
    // Requested and allocatable amounts, by zone and resource.
    std::map<std::string, std::map<std::string, std::pair<double, double>>> totals;
    int ready = 0;
    int busy = 0;
    for (auto& [name, node] : nodes_) {
        if (!node.exists) continue;
        if (node.ready) ++ready;
        if (node.ready && node.workload_pods > 0) ++busy;
        for (const auto& [resource, amount] : node.allocatable) {
            const double requested = node.ready ? node.requested[resource].as_double() : 0;
            const double allocatable = node.ready ? amount.as_double() : 0;
            auto& total = totals[node.zone][resource];
            total = {total.first + requested, total.second + allocatable};
            if (index % kSamplesPerNodePoint == 0)
                set_point(&node.timelines[resource], index / kSamplesPerNodePoint, requested,
                          allocatable);
        }
    }
    for (const auto& [zone, resources] : totals)
        for (const auto& [resource, total] : resources)
            set_point(&zones_[zone][resource], index, total.first, total.second);
    ready_nodes_.push_back(ready);
    busy_nodes_.push_back(busy);
}

void Usage::report(double now, json::object* run) const {
    const std::size_t samples = ready_nodes_.size();
    CHECK(samples % kSamplesPerNodePoint == 1, "the nodes' timelines must reach the end");
    auto& zones = (*run)["zones"].emplace_array();
    for (const auto& [name, timelines] : zones_)
        zones.push_back({{"name", name}, {"requested", timelines_as_json(timelines, samples)}});
    auto& nodes = (*run)["nodes"].emplace_array();
    const std::size_t points = samples / kSamplesPerNodePoint + 1;
    for (const auto& [name, node] : nodes_)
        if (!node.timelines.empty())
            nodes.push_back({{"name", name},
                             {"zone", node.zone},
                             {"requested", timelines_as_json(node.timelines, points)}});
    auto& timeline = run->at("timeline").as_object();
    timeline["readyNodes"] = ready_nodes_;
    timeline["busyNodes"] = busy_nodes_;
    auto& summary = run->at("summary").as_object();
    summary["readyNodes"] = ready_nodes_.back();
    const double hours = (busy_seconds_ + busy_ * (now - counted_until_)) / 3600;
    summary["busyNodeHours"] = std::round(hours * 100) / 100;
}

}  // namespace simulate
