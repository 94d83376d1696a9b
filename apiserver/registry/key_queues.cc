#include "apiserver/registry/key_queues.h"

#include <algorithm>
#include <utility>

namespace apiserver {

base::Awaitable<KeyQueues::Turn> KeyQueues::enter(std::string key, std::string_view tenant,
                                                  SharedChange* change) {
    const bool is_first = queues_.lock()->try_emplace(key).second;
    if (is_first) co_return Turn(shared_from_this(), std::move(key));
    const auto wait = [&](base::UniqueFunction<void(Turn)> resume) {
        {
            const auto queues = queues_.lock();
            // Another thread may have ended the last turn since the first look.
            const auto [queue, is_new] = queues->try_emplace(key);
            if (!is_new)
                return queue->second.waiters.push_back({tenant, change, std::move(resume)});
        }
        resume(Turn(shared_from_this(), key));
    };
    co_return co_await base::suspend<Turn>(wait);
}

KeyQueues::Turn& KeyQueues::Turn::operator=(Turn&& other) noexcept {
    end();
    owner_ = std::move(other.owner_);
    key_ = std::move(other.key_);
    taken_ = std::move(other.taken_);
    return *this;
}

std::shared_ptr<const KeyQueues::Stored> KeyQueues::Turn::latest() const {
    return owner_->queues_.lock()->at(key_).latest;
}

void KeyQueues::Turn::pass_on(std::int64_t revision, const std::string& value) {
    if (owner_->queues_.lock()->at(key_).waiters.empty()) return;
    auto stored = std::make_shared<const Stored>(Stored{revision, value});
    owner_->queues_.lock()->at(key_).latest.swap(stored);
}

std::vector<SharedChange*> KeyQueues::Turn::take_changes(std::size_t limit) {
    std::vector<SharedChange*> out;
    const auto queues = owner_->queues_.lock();
    std::list<Waiter>& waiters = queues->at(key_).waiters;
    for (auto next = waiters.begin(); next != waiters.end() && out.size() < limit;) {
        const auto waiter = next++;
        if (waiter->change == nullptr) continue;
        out.push_back(waiter->change);
        taken_.splice(taken_.end(), waiters, waiter);
    }
    return out;
}

void KeyQueues::Turn::end() {
    std::shared_ptr<KeyQueues> owner = std::exchange(owner_, nullptr);
    if (owner == nullptr) return;
    std::list<Waiter> next;
    {
        const auto queues = owner->queues_.lock();
        Queue& queue = queues->at(key_);
        if (queue.waiters.empty()) {
            queues->erase(key_);
        } else {
            auto first = std::ranges::find_if(queue.waiters, [&](const Waiter& waiter) {
                return !queue.served.contains(waiter.tenant);
            });
            if (first == queue.waiters.end()) {
                queue.served.clear();
                first = queue.waiters.begin();
            }
            queue.served.emplace(first->tenant);
            next.splice(next.end(), queue.waiters, first);
        }
    }
    for (Waiter& waiter : taken_)
        waiter.resume(Turn());
    taken_.clear();
    if (!next.empty()) next.front().resume(Turn(std::move(owner), std::move(key_)));
}

}  // namespace apiserver
