#include "api/client/workqueue.h"

#include <algorithm>

#include "base/clock.h"
#include "api/client/workqueue_metrics.h"

namespace api {

WorkQueue::WorkQueue(base::Loop& loop, WorkQueueOptions options)
    : options_(std::move(options)), timer_(loop) {
    if (!options_.name.empty())
        metrics_ = std::make_unique<WorkQueueMetrics>(loop, options_.name, &processing_);
}

WorkQueue::~WorkQueue() {
    shut_down();
}

void WorkQueue::add(const std::string& key) {
    if (shut_down_) return;
    const auto [entry, is_new] = dirty_.try_emplace(key);
    if (!is_new) return;
    entry->second = base::steady_now();
    if (metrics_) metrics_->added();
    offer(key);
}

void WorkQueue::offer(const std::string& key) {
    if (!dirty_.contains(key) || processing_.contains(key) || holds_.contains(key)) return;
    order_.push_back(key);
    wake_one();
}

void WorkQueue::add_after(const std::string& key, base::Millis delay) {
    if (shut_down_) return;
    if (delay <= base::Millis::zero()) return add(key);
    const auto at = base::steady_now() + delay;
    const auto known = due_.find(key);
    if (known != due_.end()) {
        if (known->second <= at) return;
        const auto range = by_time_.equal_range(known->second);
        by_time_.erase(std::find_if(range.first, range.second,
                                    [&](const auto& entry) { return entry.second == key; }));
        known->second = at;
    } else {
        due_.emplace(key, at);
    }
    const auto added = by_time_.emplace(at, key);
    if (added == by_time_.begin()) arm();
}

void WorkQueue::add_batched(const std::string& key, std::size_t objects, std::size_t per_milli) {
    add_after(key, must_batch(objects) ? batch_delay(objects / per_milli) : base::Millis::zero());
}

bool WorkQueue::must_batch(std::size_t objects) {
    const auto severity = load_.add(objects, base::steady_now());
    return take(base::overload::Action::kBatchSyncs, {.syncs = severity});
}

void WorkQueue::add_rate_limited(const std::string& key) {
    add_after(key, backoff(key));
    ++failures_[key];
    if (metrics_) metrics_->retried();
}

void WorkQueue::forget(const std::string& key) {
    failures_.erase(key);
}

int WorkQueue::failures(const std::string& key) const {
    const auto it = failures_.find(key);
    return it == failures_.end() ? 0 : it->second;
}

base::Millis WorkQueue::backoff(const std::string& key) const {
    auto out = options_.first_backoff;
    for (int i = failures(key); i > 0 && out < options_.max_backoff; --i)
        out *= 2;
    return std::min(out, options_.max_backoff);
}

void WorkQueue::wake_one() {
    if (waiters_.empty()) return;
    auto waiter = std::move(waiters_.front());
    waiters_.pop_front();
    waiter(true);
}

base::Awaitable<std::optional<std::string>> WorkQueue::get() {
    while (!shut_down_ && order_.empty()) {
        auto wait = [this](base::UniqueFunction<void(bool)> resolve) {
            waiters_.push_back(std::move(resolve));
        };
        co_await base::suspend<bool>(wait);
    }
    if (shut_down_) co_return std::nullopt;
    std::string key = std::move(order_.front());
    order_.pop_front();
    auto entry = dirty_.extract(key);
    CHECK(!entry.empty(), "a queued key is dirty");
    const auto now = base::steady_now();
    if (metrics_) metrics_->started(now - entry.mapped());
    entry.mapped() = now;
    processing_.insert(std::move(entry));
    co_return key;
}

void WorkQueue::done(const std::string& key) {
    if (const auto entry = processing_.extract(key); entry && metrics_)
        metrics_->finished(base::steady_now() - entry.mapped());
    offer(key);
}

void WorkQueue::hold(const std::string& key) {
    if (++holds_[key] == 1 && !processing_.contains(key)) std::erase(order_, key);
}

void WorkQueue::release(const std::string& key) {
    if (--holds_.at(key) > 0) return;
    holds_.erase(key);
    offer(key);
}

void WorkQueue::shut_down() {
    shut_down_ = true;
    timer_.cancel();
    order_.clear();
    if (metrics_) metrics_->dropped(dirty_.size());
    dirty_.clear();
    due_.clear();
    by_time_.clear();
    while (!waiters_.empty())
        wake_one();
}

void WorkQueue::arm() {
    if (by_time_.empty()) return timer_.cancel();
    const auto wait =
        std::chrono::ceil<base::Millis>(by_time_.begin()->first - base::steady_now());
    timer_.after(std::max(wait, base::Millis(0)), [this] { on_timer(); });
}

void WorkQueue::on_timer() {
    const auto now = base::steady_now();
    while (!by_time_.empty() && by_time_.begin()->first <= now) {
        const std::string key = std::move(by_time_.begin()->second);
        by_time_.erase(by_time_.begin());
        due_.erase(key);
        add(key);
    }
    arm();
}

}  // namespace api
