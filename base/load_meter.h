#pragma once
// LoadMeter: tells from a thread's idle periods whether it is saturated, which means busy for more
// than 90% of the time. It reacts within about half a second. Pure.

#include <algorithm>
#include <chrono>

#include "base/loop.h"

namespace base {

class LoadMeter {
  public:
    // The thread is busy from `now` on.
    explicit LoadMeter(SteadyTime now = {}) : since_(now) {}

    void begin_idle(SteadyTime now) { enter(true, now); }
    void end_idle(SteadyTime now) { enter(false, now); }
    bool is_saturated(SteadyTime now) const { return level_at(now) > kFull / 2; }

  private:
    using Level = std::chrono::nanoseconds;
    static constexpr Level kFull = std::chrono::seconds(1);
    static constexpr int kIdleWeight = 9;

    // Busy time raises the level, and idle time lowers it faster.
    Level level_at(SteadyTime now) const {
        return std::clamp(level_ + (now - since_) * (is_idle_ ? -kIdleWeight : 1), Level(0), kFull);
    }
    void enter(bool is_idle, SteadyTime now) {
        level_ = level_at(now);
        since_ = now;
        is_idle_ = is_idle;
    }

    SteadyTime since_;
    Level level_{0};
    bool is_idle_ = false;
};

}  // namespace base
