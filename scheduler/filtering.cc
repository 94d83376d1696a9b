#include "scheduler/filtering.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <map>

namespace scheduler {

Filtering::Filtering(const std::vector<std::shared_ptr<const FilterPlugin>>& plugins,
                     const PodInfo& pod, const Cluster& cluster)
    : pod_(pod), cluster_(cluster) {
    for (const auto& plugin : plugins) {
        auto setup = plugin->set_up(pod, cluster);
        if (!setup.verdict.fits()) {
            refusal_ = {plugin.get(), std::move(setup.verdict)};
            return;
        }
        if (setup.only) {
            choosers_.push_back(plugin.get());
            choose(*setup.only);
        }
        if (setup.filter != nullptr) filters_.emplace_back(plugin.get(), std::move(setup.filter));
    }
}

void Filtering::choose(const std::set<std::string>& names) {
    Nodes left;
    for (const auto& name : names) {
        const auto* node = cluster_.node(name);
        if (node == nullptr) continue;
        if (!only_ || std::find(some_.begin(), some_.end(), node) != some_.end())
            left.push_back(node);
    }
    some_ = std::move(left);
    only_ = true;
}

Refusal Filtering::run(const NodeInfo& node) const {
    for (const auto& [plugin, filter] : filters_) {
        auto verdict = filter->check(node);
        if (!verdict.fits()) return {plugin, std::move(verdict)};
    }
    return {};
}

std::vector<DeviceGrant> Filtering::grants(const NodeInfo& node) const {
    std::vector<DeviceGrant> out;
    for (const auto& [plugin, filter] : filters_)
        filter->grant(node, &out);
    return out;
}

VolumePlan Filtering::plan_volumes(const NodeInfo& node) const {
    VolumePlan out;
    for (const auto& [plugin, filter] : filters_)
        filter->plan_volumes(node, &out);
    return out;
}

void Filtering::change(const PodInfoPtr& pod, NodeInfo* node, int sign) {
    if (sign > 0)
        node->add(pod);
    else
        node->remove(*pod);
    for (const auto& [plugin, filter] : filters_)
        filter->change(*pod, *node, sign);
}

bool yields_to(const PodInfo& pod, const PodInfo& nominated) {
    return nominated.priority >= pod.priority && nominated.key != pod.key;
}

Refusal Filtering::check(const NodeInfo& node) {
    if (node.nominated() == nullptr) return run(node);
    const auto change_nominated = [&](int sign) {
        for (const auto& [key, pod] : *node.nominated())
            if (yields_to(pod_, *pod)) change(pod, &with_nominated_, sign);
    };
    with_nominated_ = node;
    change_nominated(1);
    auto refusal = run(with_nominated_);
    change_nominated(-1);
    // Pod affinity must not rest on pods that are not there yet.
    return refusal ? refusal : run(node);
}

std::string refusals_text(std::size_t nodes, const std::vector<RefusedNode>& refused) {
    // Most nodes share their list of reasons with many others.
    std::map<const std::vector<std::string>*, int> lists;
    for (const auto& [node, refusal] : refused)
        ++lists[refusal.verdict.reasons.get()];
    std::map<std::string, int> counts;
    for (const auto& [reasons, count] : lists)
        for (const auto& reason : *reasons)
            counts[reason] += count;
    std::vector<std::string> parts;
    for (const auto& [reason, count] : counts)
        parts.push_back(fmt::format("{} {}", count, reason));
    std::sort(parts.begin(), parts.end());
    return fmt::format("0/{} nodes are available: {}.", nodes, fmt::join(parts, ", "));
}

}  // namespace scheduler
