#include "test/cluster_sim/knowledge.h"

#include <algorithm>

#include "api/status.h"

namespace cluster_sim {
namespace {

// The longest that a controller collects changes before a sync.
constexpr base::Millis kReaction = 500ms;
constexpr base::Millis kFirstBackoff = 50ms;
constexpr base::Millis kRetryAfter = 1s;  // of a rejected request

}  // namespace

Mark mark_of(const Change& change) {
    return {change.kind, change.revision, base::steady_now()};
}

void Knowledge::listing(std::string_view kind) {
    deliveries_.try_emplace(std::string(kind));
}

void Knowledge::delivered(std::string_view kind, std::int64_t revision) {
    auto& history = deliveries_[std::string(kind)];
    if (history.empty()) synced_ = base::steady_now();
    if (history.empty() || history.rbegin()->first < revision)
        history.emplace(revision, base::steady_now());
}

void Knowledge::request_began(const std::string& actor) {
    Activity& activity = actors_[actor];
    if (activity.under_way++ == 0 && activity.ended != base::steady_now())
        activity.began = base::steady_now();
}

// A backoff doubles, so it is at most as long as the failures have lasted.
void Knowledge::request_ended(const std::string& actor, const base::Error* error) {
    Activity& activity = actors_[actor];
    const Time now = activity.ended = base::steady_now();
    --activity.under_way;
    if (error == nullptr || api::is_not_found(*error)) return;
    if (activity.began > activity.retries_until) activity.failing_since = activity.began;
    activity.retries_until = now + (now - activity.failing_since) +
                             (api::is_conflict(*error) ? kFirstBackoff : kRetryAfter);
}

Time Knowledge::seen_at(const Mark& mark) const {
    if (mark.revision == 0) return Time();
    const auto history = deliveries_.find(mark.kind);
    if (history == deliveries_.end()) return Time::max();
    const auto found = history->second.lower_bound(mark.revision);
    return found == history->second.end() ? Time::max() : found->second;
}

Time Knowledge::decided_at(const std::string& actor) const {
    const auto found = actors_.find(actor);
    return found != actors_.end() && found->second.under_way > 0 ? found->second.began
                                                                 : base::steady_now();
}

bool Knowledge::decided_without(const std::string& actor, const Mark& mark) const {
    return seen_at(mark) >= decided_at(actor);
}

bool Knowledge::has_missed(const std::string& actor, const Mark& mark) const {
    return mark.at <= decided_at(actor) && decided_without(actor, mark);
}

bool Knowledge::may_not_have_reacted(const std::string& actor, const Mark& mark) const {
    const bool is_starting = std::ranges::any_of(deliveries_, [](const auto& entry) {
        return entry.second.empty() && resource_named(entry.first) != nullptr &&
               entry.first != "Widget";
    });
    const auto found = actors_.find(actor);
    return has_crashed_ || is_starting ||
           std::max(seen_at(mark), synced_) >= decided_at(actor) - kReaction ||
           (found != actors_.end() && decided_at(actor) <= found->second.retries_until);
}

}  // namespace cluster_sim
