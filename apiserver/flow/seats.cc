#include "apiserver/flow/seats.h"

#include <algorithm>
#include <utility>

namespace apiserver::flow {

Seats::LevelPtr Seats::level(const std::string& name) {
    if (LevelPtr known = by_name_[name].lock()) return known;
    std::erase_if(by_name_, [](const auto& entry) { return entry.second.expired(); });
    auto out = std::make_shared<Level>();
    by_name_[name] = out;
    return out;
}

bool Seats::may_configure(std::int64_t revision) {
    if (revision > 0 && revision < configured_at_) return false;
    configured_at_ = revision;
    return revision > 0 || levels_.empty();
}

void Seats::set_levels(std::vector<LevelPtr> levels) {
    levels_ = std::move(levels);
    for (const auto& level : levels_)
        grant_waiting(*level);
}

std::int64_t Seats::limit_of(const Level& level) const {
    std::int64_t spare = 0;
    // A level that has borrowed contributes a negative number.
    for (const auto& other : levels_)
        if (other.get() != &level && !other->limits.exempt)
            spare += std::min(other->limits.lendable, other->limits.nominal - other->used);
    // As upstream, a level without shares borrows nothing.
    const std::int64_t most = level.limits.nominal > 0 ? level.limits.borrowable : 0;
    return level.limits.nominal + std::clamp<std::int64_t>(spare, 0, most);
}

// The width of the request plays no part, so a wide one is not starved by narrow ones.
bool Seats::may_seat(const Level& level, std::int64_t limit, const Flow& flow) {
    return level.limits.exempt || level.executing == 0 || flow.used < limit - level.used;
}

void Seats::count(const Claim& claim, int sign) {
    Level& level = *claim.level_;
    Flow& flow = *claim.flow_;
    level.used += sign * claim.width_;
    level.executing += sign;
    flow.used += sign * claim.width_;
    flow.executing += sign;
    if (flow.waiting.empty()) return;
    auto entry = level.backlog.extract(flow.place);
    // Only a grant uses up its turn.
    entry.key() = {flow.used, sign > 0 ? ++level.last_turn : entry.key().second};
    flow.place = level.backlog.insert(std::move(entry)).position;
}

void Seats::dequeue(Claim* claim) {
    Flow& flow = *claim->flow_;
    flow.waiting.erase(claim->place_);
    --claim->level_->waiting;
    if (flow.waiting.empty()) claim->level_->backlog.erase(flow.place);
}

Seats::Outcome Seats::request(Claim* claim, LevelPtr level_ptr, const std::string& flow_name,
                              std::int64_t width, base::UniqueFunction<void()> on_grant,
                              bool may_overfill) {
    CHECK(claim->flow_ == nullptr && width > 0);
    Level& level = *level_ptr;
    const auto [entry, is_new] = level.flows.try_emplace(flow_name);
    Flow& flow = entry->second;
    if (is_new) flow.name = flow_name;
    const bool seated = flow.waiting.empty() && may_seat(level, limit_of(level), flow);
    if (!seated && (flow.waiting.size() >= level.limits.per_flow ||
                    (!may_overfill && level.waiting >= level.limits.per_level))) {
        if (is_new) level.flows.erase(entry);
        return level.limits.per_level == 0 ? Outcome::kConcurrencyLimit : Outcome::kQueueFull;
    }
    claim->level_ = std::move(level_ptr);
    claim->flow_ = &flow;
    claim->width_ = width;
    if (seated) {
        count(*claim, 1);
        return Outcome::kGranted;
    }
    if (flow.waiting.empty())
        flow.place = level.backlog.emplace(std::pair(flow.used, ++level.last_turn), &flow).first;
    claim->place_ = flow.waiting.insert(flow.waiting.end(), claim);
    claim->on_grant_ = std::move(on_grant);
    ++level.waiting;
    return Outcome::kQueued;
}

void Seats::release(Claim* claim) {
    if (claim->flow_ == nullptr) return;
    Flow& flow = *claim->flow_;
    const LevelPtr level = claim->level_;
    if (claim->is_waiting())
        dequeue(claim);
    else
        count(*claim, -1);
    *claim = Claim();
    if (flow.executing == 0 && flow.waiting.empty())
        level->flows.erase(level->flows.find(flow.name));
    grant_waiting(*level);
    for (const auto& other : levels_)
        if (other != level) grant_waiting(*other);
}

void Seats::grant_waiting(Level& level) const {
    if (level.backlog.empty()) return;
    const std::int64_t limit = limit_of(level);
    while (!level.backlog.empty() && may_seat(level, limit, *level.backlog.begin()->second)) {
        Claim* const claim = level.backlog.begin()->second->waiting.front();
        dequeue(claim);
        count(*claim, 1);
        std::exchange(claim->on_grant_, nullptr)();
    }
}

}  // namespace apiserver::flow
