#pragma once
// FanOut: limits the watch events that the writes of one flow cause. A write is cheap for its
// author, but a change to a Service goes to every node, whose watches would fall behind. Pure.

#include <algorithm>
#include <optional>
#include <string>
#include <unordered_map>

#include "base/loop.h"

namespace apiserver::flow {

class FanOut {
  public:
    // 50,000 events per second, which take about a quarter of a core.
    static constexpr std::chrono::microseconds kPerEvent{20};
    static constexpr std::chrono::seconds kBurst{2};

    // How long the write must wait. Nullopt, and nothing is reserved, if that is more than `limit`.
    std::optional<base::Millis> reserve(const std::string& flow, std::size_t events,
                                        base::SteadyTime now, base::Millis limit) {
        base::SteadyTime& busy_until = busy_until_[flow];
        busy_until = std::max(busy_until, now);
        const auto delay = std::chrono::ceil<base::Millis>(busy_until - now - kBurst);
        if (delay > limit) return std::nullopt;
        busy_until += kPerEvent * static_cast<std::int64_t>(events);
        return std::max(delay, base::Millis(0));
    }

    void forget_idle(base::SteadyTime now) {
        std::erase_if(busy_until_, [now](const auto& entry) { return entry.second < now; });
    }

  private:
    std::unordered_map<std::string, base::SteadyTime> busy_until_;
};

}  // namespace apiserver::flow
