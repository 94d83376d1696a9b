#include "apiserver/operations/watch_set.h"

#include <algorithm>
#include <vector>

#include "apiserver/operations/watch.h"
#include "base/clock.h"

namespace apiserver {

void WatchSet::cancel_if(const std::function<bool(const CacheWatch&)>& predicate) {
    std::vector<std::shared_ptr<CacheWatch>> chosen;
    for (const auto& [place, watch] : due_)
        if (predicate(*watch)) chosen.push_back(watch->shared_from_this());
    for (const auto& watch : chosen)
        watch->cancel();
}

base::Awaitable<void> WatchSet::hand_over() {
    constexpr int kAtOnce = 64;
    std::vector<std::pair<std::size_t, std::weak_ptr<CacheWatch>>> open;
    for (const auto& [place, watch] : due_)
        open.emplace_back(watch->options_.bookmark_group, watch->weak_from_this());
    std::ranges::stable_sort(open, {}, [](const auto& entry) { return entry.first; });
    int ended = 0;
    for (const auto& entry : open) {
        const auto watch = entry.second.lock();
        if (!watch || watch->over_) continue;
        watch->hand_over();
        if (++ended % kAtOnce != 0) continue;
        if (auto slept = co_await base::sleep_for(base::Millis(0)); !slept) co_return;
    }
}

bool WatchSet::has_remote_clients() const {
    return std::ranges::any_of(due_, [](const auto& due) { return due.second->is_remote(); });
}

base::Awaitable<void> WatchSet::hand_over_in_stages() {
    // A handshake costs the other servers about a millisecond.
    constexpr std::chrono::microseconds kBetweenClients{4'000}, kLongestSpread{5'000'000};
    constexpr base::Millis kTimeToConnect{1'500};
    std::map<std::size_t, std::vector<std::weak_ptr<CacheWatch>>> clients;
    for (const auto& [place, watch] : due_)
        if (watch->is_remote())
            clients[watch->options_.bookmark_group].push_back(watch->weak_from_this());
    if (clients.empty()) co_return;

    const auto gap = std::min(kBetweenClients, kLongestSpread / std::ssize(clients));
    std::multimap<base::SteadyTime, std::weak_ptr<CacheWatch>> plan;
    auto first = base::steady_now();
    for (const auto& [group, watches] : clients) {
        for (const auto& watch : watches)
            plan.emplace(&watch == &watches.front() ? first : first + kTimeToConnect, watch);
        first += gap;
    }
    for (const auto& [due, weak] : plan) {
        const auto left = std::chrono::floor<base::Millis>(due - base::steady_now());
        if (left > left.zero())
            if (auto slept = co_await base::sleep_for(left); !slept) co_return;
        if (const auto watch = weak.lock(); watch && !watch->over_) watch->hand_over();
    }
}

std::shared_ptr<WatchSet::Match> WatchSet::share_match(std::string signature) {
    if (signature.empty()) return nullptr;
    const auto entry = matches_.try_emplace(std::move(signature)).first;
    if (auto shared = entry->second.lock()) return shared;
    std::shared_ptr<Match> out(new Match, [this, entry](const Match* match) {
        matches_.erase(entry);
        delete match;
    });
    entry->second = out;
    return out;
}

void WatchSet::schedule(CacheWatch* watch, base::SteadyTime now) {
    watch->place_ = {watch->next_due(now), ++scheduled_};
    due_.emplace(watch->place_, watch);
    arm();
}

void WatchSet::remove(CacheWatch* watch) {
    due_.erase(watch->place_);
}

void WatchSet::arm() {
    if (due_.empty() || due_.begin()->first.first >= armed_for_) return;
    armed_for_ = due_.begin()->first.first;
    due_timer_.after(std::chrono::ceil<base::Millis>(armed_for_ - base::steady_now()),
                     [this] { run_due(); });
}

void WatchSet::run_due() {
    constexpr int kAtOnce = 1000;
    const auto now = base::steady_now();
    for (int i = 0; i < kAtOnce && !due_.empty() && due_.begin()->first.first <= now; ++i) {
        const auto [place, watch] = *due_.begin();
        if (place.first == watch->began_ + watch->options_.timeout) {
            watch->cancel();
            continue;
        }
        remove(watch);
        schedule(watch, now);
        watch->add_bookmark();
    }
    armed_for_ = base::SteadyTime::max();
    arm();
}

bool WatchSet::should_defer(const CacheEvent& event) {
    const std::pair identity(event.revision, &event);
    if (std::exchange(counted_event_, identity) != identity) recipients_ = 0;
    return ++recipients_ > kImmediateWatches;
}

void WatchSet::defer(std::weak_ptr<CacheWatch> watch) {
    if (deferred_.empty()) turn_timer_.after(base::Millis(0), [this] { run_deferred(); });
    deferred_.push_back(std::move(watch));
}

void WatchSet::run_deferred() {
    constexpr int kAtOnce = 50;
    for (int i = 0; i < kAtOnce && !deferred_.empty(); ++i) {
        const auto watch = deferred_.front().lock();
        deferred_.pop_front();
        if (watch) watch->deliver();
    }
    if (!deferred_.empty()) turn_timer_.after(base::Millis(0), [this] { run_deferred(); });
}

}  // namespace apiserver
