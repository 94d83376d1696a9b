#include "controllers/workloads/autoscaler_limits.h"

#include <algorithm>
#include <cmath>
#include <limits>

namespace controllers {
namespace {

using api::autoscalingv2::HorizontalPodAutoscalerSpec;
using api::autoscalingv2::HPAScalingPolicy;
using api::autoscalingv2::HPAScalingRules;
using std::chrono::seconds;

// The longest windows that the API takes.
constexpr seconds kLongestWindow{3600};
constexpr seconds kLongestPeriod{1800};

const Reason kInRange{"DesiredWithinRange", "the desired count is within the acceptable range"};
const Reason kTooMany{"TooManyReplicas",
                      "the desired replica count is more than the maximum replica count"};
const Reason kTooFew{"TooFewReplicas",
                     "the desired replica count is less than the minimum replica count"};
const Reason kTooFastUp{
    "ScaleUpLimit", "the desired replica count is increasing faster than the maximum scale rate"};
const Reason kTooFastDown{
    "ScaleDownLimit", "the desired replica count is decreasing faster than the maximum scale rate"};
const Reason kReady{"ReadyForNewScale", "recommended size matches current size"};
const Reason kDownStabilized{"ScaleDownStabilized",
                             "recent recommendations were higher than current one, applying the "
                             "highest recent recommendation"};
const Reason kUpStabilized{"ScaleUpStabilized",
                           "recent recommendations were lower than current one, applying the "
                           "lowest recent recommendation"};

void remember(const Wish& wish, ScaleHistory* history) {
    auto& all = history->recommended;
    std::erase_if(all, [&](const auto& r) { return r.second + kLongestWindow < wish.now; });
    all[wish.wanted] = wish.now;
}

// The lowest and highest number that was recommended within the window, the new one among them.
std::pair<std::int32_t, std::int32_t> recommended_in(const ScaleHistory& history, const Wish& wish,
                                                     seconds window) {
    std::pair<std::int32_t, std::int32_t> out{wish.wanted, wish.wanted};
    for (const auto& [replicas, at] : history.recommended) {
        if (at <= wish.now - window) continue;
        out.first = std::min(out.first, replicas);
        out.second = std::max(out.second, replicas);
    }
    return out;
}

std::int32_t at_start_of(seconds period, const Wish& wish, const ScaleHistory& history) {
    std::int32_t out = wish.current;
    for (const auto& change : history.changes)
        if (change.at > wish.now - period) out -= change.by;
    return out;
}

// Where a policy lets the number go, up or down.
std::int32_t bound(const HPAScalingPolicy& policy, bool up, const Wish& wish,
                   const ScaleHistory& history) {
    const double from = at_start_of(seconds(policy.periodseconds()), wish, history);
    const double by = policy.type() == "Percent" ? from * policy.value() / 100.0 : policy.value();
    // Up so that few pods grow at all; down likewise.
    const double to = up ? std::ceil(from + by) : std::trunc(from - by);
    constexpr double kMost = std::numeric_limits<std::int32_t>::max();
    return static_cast<std::int32_t>(std::clamp(to, -kMost, kMost));
}

// Never on the wrong side of the present number.
std::int32_t bound(const HPAScalingRules& rules, bool up, const Wish& wish,
                   const ScaleHistory& history) {
    if (rules.selectpolicy() == "Disabled" || rules.policies().empty()) return wish.current;
    const bool highest = up == (rules.selectpolicy() != "Min");
    std::int32_t out = bound(rules.policies(0), up, wish, history);
    for (const auto& policy : rules.policies()) {
        const std::int32_t to = bound(policy, up, wish, history);
        out = highest ? std::max(out, to) : std::min(out, to);
    }
    return up ? std::max(out, wish.current) : std::min(out, wish.current);
}

void set_range(std::int32_t stabilized, std::int32_t replicas, const Reason& why, Limited* out) {
    out->replicas = replicas;
    out->is_limited = stabilized != replicas;
    out->range = out->is_limited ? why : kInRange;
}

Limited by_rules(const HorizontalPodAutoscalerSpec& spec, const Wish& wish,
                 const ScaleHistory& history) {
    const auto& up = spec.behavior().scaleup();
    const auto& down = spec.behavior().scaledown();
    const seconds down_window = down.has_stabilizationwindowseconds()
                                    ? seconds(down.stabilizationwindowseconds())
                                    : wish.down_window;
    const auto lowest =
        recommended_in(history, wish, seconds(up.stabilizationwindowseconds())).first;
    const auto highest = recommended_in(history, wish, down_window).second;
    const std::int32_t stabilized = std::min(std::max(wish.current, lowest), highest);
    Limited out;
    out.able = kReady;
    if (stabilized != wish.wanted)
        out.able = wish.wanted >= wish.current ? kUpStabilized : kDownStabilized;
    set_range(stabilized, stabilized, kInRange, &out);
    if (stabilized > wish.current) {
        const std::int32_t to = bound(up, true, wish, history);
        const std::int32_t most = std::min(to, spec.maxreplicas());
        if (stabilized > most)
            set_range(stabilized, most, spec.maxreplicas() > to ? kTooFastUp : kTooMany, &out);
    } else if (stabilized < wish.current) {
        const std::int32_t to = bound(down, false, wish, history);
        const std::int32_t least = std::max(to, wish.least);
        if (stabilized < least)
            set_range(stabilized, least, wish.least < to ? kTooFastDown : kTooFew, &out);
    }
    return out;
}

Limited by_default(const HorizontalPodAutoscalerSpec& spec, const Wish& wish,
                   const ScaleHistory& history) {
    const auto stabilized = recommended_in(history, wish, wish.down_window).second;
    Limited out;
    out.able = stabilized == wish.wanted ? kReady : kDownStabilized;
    set_range(stabilized, stabilized, kInRange, &out);
    // What is measured may be nonsense, and the pods are not to be many at once then.
    const std::int64_t to = std::max<std::int64_t>(2 * std::int64_t{wish.current}, 4);
    const auto most = static_cast<std::int32_t>(std::min<std::int64_t>(to, spec.maxreplicas()));
    if (stabilized < wish.least)
        set_range(stabilized, wish.least, kTooFew, &out);
    else if (stabilized > most)
        set_range(stabilized, most, spec.maxreplicas() > to ? kTooFastUp : kTooMany, &out);
    return out;
}

}  // namespace

Limited limit_replicas(const HorizontalPodAutoscalerSpec& spec, const Wish& wish,
                       ScaleHistory* history) {
    Limited out =
        spec.has_behavior() ? by_rules(spec, wish, *history) : by_default(spec, wish, *history);
    remember(wish, history);
    return out;
}

void note_change(std::int32_t by, WallTime now, ScaleHistory* history) {
    std::erase_if(history->changes,
                  [&](const auto& change) { return change.at + kLongestPeriod < now; });
    history->changes.push_back({by, now});
}

}  // namespace controllers
