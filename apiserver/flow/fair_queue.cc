#include "apiserver/flow/fair_queue.h"

#include <algorithm>
#include <utility>

namespace apiserver::flow {
namespace {

constexpr double kMaxLevelDebtSeconds = 0.015;

}  // namespace

FairQueue::NodePtr FairQueue::Node::child(std::string name) {
    if (const auto it = children_.find(name); it != children_.end()) return it->second;
    CHECK(work_.empty());
    auto made = std::make_shared<Node>();
    made->parent_ = this;
    children_.emplace(std::move(name), made);
    return made;
}

void FairQueue::Node::set_weight(double weight) {
    CHECK(weight > 0);
    weight_ = weight;
}

void FairQueue::Node::push(std::uint64_t order, Work work) {
    CHECK(children_.empty());
    bool was_ready = has_work();
    work_.emplace(order, std::move(work));
    for (Node* node = this; !was_ready && node->parent_ != nullptr; node = node->parent_) {
        Node& parent = *node->parent_;
        was_ready = parent.has_work();
        node->virtual_time_ = std::max(node->virtual_time_, parent.clock_);
        node->place_ = parent.ready_.emplace(node->virtual_time_, node);
    }
}

void FairQueue::Node::charge(std::chrono::nanoseconds used) {
    for (Node* node = this; node->parent_ != nullptr; node = node->parent_) {
        Node& parent = *node->parent_;
        node->virtual_time_ = std::max(node->virtual_time_, parent.clock_);
        // Time that no sibling wanted does not become a debt.
        if (parent.ready_.size() <= (node->has_work() ? 1U : 0U))
            parent.clock_ = node->virtual_time_;
        node->virtual_time_ += std::chrono::duration<double>(used).count() / node->weight_;
        // Work is sometimes charged to another level than the one in whose turn it ran. All flows
        // of a level would wait for its debt, so that is bounded.
        if (parent.parent_ == nullptr)
            node->virtual_time_ =
                std::min(node->virtual_time_, parent.clock_ + kMaxLevelDebtSeconds / node->weight_);
        if (!node->has_work()) continue;
        auto entry = parent.ready_.extract(node->place_);
        entry.key() = node->virtual_time_;
        node->place_ = parent.ready_.insert(std::move(entry));
    }
}

void FairQueue::Node::prune() {
    erase_if(children_, [](const auto& entry) {
        Node& node = *entry.second;
        node.prune();
        return entry.second.use_count() == 1 && node.children_.empty() && !node.has_work();
    });
}

FairQueue::Work FairQueue::pop() {
    CHECK(!empty());
    Node* node = &root_;
    while (node->work_.empty()) {
        const auto [virtual_time, first] = *node->ready_.begin();
        node->clock_ = std::max(node->clock_, virtual_time);
        node = first;
    }
    node->newest_is_next_ = node->alternates_ && !node->newest_is_next_;
    auto entry = node->work_.extract(node->newest_is_next_ ? std::prev(node->work_.end())
                                                           : node->work_.begin());
    for (; node->parent_ != nullptr && !node->has_work(); node = node->parent_)
        node->parent_->ready_.erase(node->place_);
    return std::move(entry.mapped());
}

}  // namespace apiserver::flow
