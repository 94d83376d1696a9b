#include "scheduler/node_info.h"

#include <algorithm>

#include "api/quantity.h"

namespace scheduler {

const Amounts& allocatable_of(const api::core::Node& node) {
    const auto& status = node.status();
    return status.allocatable().empty() ? status.capacity() : status.allocatable();
}

void NodeInfo::set_node(NodePtr node) {
    node_ = std::move(node);
    allocatable_ = Resources();
    max_pods_ = 0;
    if (node_ == nullptr) return;
    is_unschedulable_ = node_->spec().unschedulable();
    has_taints_ = !node_->spec().taints().empty();
    const auto& amounts = allocatable_of(*node_);
    allocatable_ = Resources::from(amounts);
    const auto pods = amounts.find("pods");
    if (pods != amounts.end()) max_pods_ = api::Quantity::from(pods->second).value();
}

void NodeInfo::add(PodInfoPtr pod) {
    requested_.add(pod->shape->requests);
    scored_.add(pod->shape->scored);
    pods_.push_back(std::move(pod));
}

void NodeInfo::remove(const PodInfo& pod) {
    // From the back: preemption removes the pod that it added last.
    const auto it = std::find_if(pods_.rbegin(), pods_.rend(),
                                 [&](const auto& other) { return other.get() == &pod; });
    CHECK(it != pods_.rend(), "pod {} is not on node {}", pod.key, name());
    requested_.add(pod.shape->requests, -1);
    scored_.add(pod.shape->scored, -1);
    *it = std::move(pods_.back());
    pods_.pop_back();
}

}  // namespace scheduler
