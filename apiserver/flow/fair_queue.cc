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
    for (Node* node = this; node != nullptr; node = node->parent_)
        ++node->descendants_;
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
        parent.ready_.insert(*node);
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
        if (!node->has_work() || parent.ready_.size() == 1) continue;
        parent.ready_.erase(parent.ready_.iterator_to(*node));
        parent.ready_.insert(*node);
    }
}

std::size_t FairQueue::Node::prune() {
    descendants_ = 0;
    erase_if(children_, [this](const auto& entry) {
        Node& node = *entry.second;
        descendants_ += node.prune();
        return entry.second.use_count() == 1 && node.children_.empty() && !node.has_work();
    });
    return descendants_ += children_.size();
}

FairQueue::Work FairQueue::pop() {
    CHECK(!empty());
    Node* node = &root_;
    while (node->work_.empty()) {
        Node& first = *node->ready_.begin();
        node->clock_ = std::max(node->clock_, first.virtual_time_);
        node = &first;
    }
    node->newest_is_next_ = node->alternates_ && !node->newest_is_next_;
    auto entry = node->work_.extract(node->newest_is_next_ ? std::prev(node->work_.end())
                                                           : node->work_.begin());
    for (; node->parent_ != nullptr && !node->has_work(); node = node->parent_)
        node->parent_->ready_.erase(node->parent_->ready_.iterator_to(*node));
    return std::move(entry.mapped());
}

}  // namespace apiserver::flow
