#include "base/overload.h"

#include <algorithm>
#include <array>
#include <tuple>

#include "base/metrics.h"

namespace base::overload {
namespace {

constexpr double kHighCores = 0.3;
constexpr std::size_t kHighMemoryPercent = 80;
constexpr std::size_t kCriticalMemoryPercent = 92;
constexpr std::size_t kHighWriteBytes = 8 << 20;
// 20,000 objects per second, after a burst of 100,000.
constexpr std::chrono::microseconds kPerSyncedObject{50};
constexpr std::chrono::seconds kSyncBurst{5};
// For how long pressure can outlast the changes that have caused it.
constexpr std::chrono::seconds kSyncAftermath{2};

// An action, its label in the metric, and the pressure from which it applies.
using OverloadRule = std::tuple<Action, const char*, Severity Pressure::*, Severity>;
constexpr auto kOverloadRules = std::to_array<OverloadRule>({
    {Action::kLimitFanOut, "limit_fan_out", &Pressure::cpu, Severity::kHigh},
    {Action::kTightenFanOut, "tighten_fan_out", &Pressure::cpu, Severity::kCritical},
    {Action::kPaceLargeWrites, "pace_large_writes", &Pressure::writes, Severity::kHigh},
    {Action::kBatchSyncs, "batch_syncs", &Pressure::syncs, Severity::kHigh},
    {Action::kLimitNodeQueue, "limit_node_queue", &Pressure::memory, Severity::kHigh},
    {Action::kShedBacklog, "shed_backlog", &Pressure::memory, Severity::kHigh},
    {Action::kRejectHeavyWriters, "reject_heavy_writers", &Pressure::memory, Severity::kHigh},
    {Action::kShedActive, "shed_active", &Pressure::memory, Severity::kCritical},
    {Action::kRejectGrowth, "reject_growth", &Pressure::memory, Severity::kCritical},
});
static_assert(std::ranges::all_of(kOverloadRules, [](const OverloadRule& rule) {
    return &kOverloadRules.at(static_cast<std::size_t>(std::get<Action>(rule))) == &rule &&
           std::get<Severity>(rule) != Severity::kNone;
}));

}  // namespace

Severity cpu_severity(double cores, bool is_saturated) {
    if (is_saturated) return Severity::kCritical;
    return cores > kHighCores ? Severity::kHigh : Severity::kNone;
}

std::size_t memory_target(std::size_t limit) {
    return limit / 100 * kHighMemoryPercent;
}

Severity memory_severity(std::size_t used, std::size_t limit) {
    if (used > limit / 100 * kCriticalMemoryPercent) return Severity::kCritical;
    return used > memory_target(limit) ? Severity::kHigh : Severity::kNone;
}

Severity write_severity(std::size_t bytes_per_second) {
    return bytes_per_second >= kHighWriteBytes ? Severity::kHigh : Severity::kNone;
}

Severity SyncLoad::add(std::size_t objects, std::chrono::steady_clock::time_point now) {
    paid_until_ = std::clamp(paid_until_, now, now + kSyncBurst + kSyncAftermath) +
                  kPerSyncedObject * static_cast<std::int64_t>(objects);
    return paid_until_ > now + kSyncBurst ? Severity::kHigh : Severity::kNone;
}

bool applies(Action action, const Pressure& pressure) {
    const auto& [same, label, source, from] = kOverloadRules.at(static_cast<std::size_t>(action));
    return pressure.*source >= from;
}

bool take(Action action, const Pressure& pressure) {
    static const auto kCounters = [] {
        std::array<Counter*, kOverloadRules.size()> out{};
        std::ranges::transform(kOverloadRules, out.begin(), [](const OverloadRule& rule) {
            return &metrics().counter(
                "coxswain_overload_actions_total",
                "Times that this process has taken an action because of overload.",
                {{"action", std::get<const char*>(rule)}});
        });
        return out;
    }();
    if (!applies(action, pressure)) return false;
    kCounters.at(static_cast<std::size_t>(action))->add();
    return true;
}

}  // namespace base::overload
