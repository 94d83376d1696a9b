#pragma once
// VirtualTime: a loop whose clock jumps to the next timer whenever no handler is ready.
//
// While it exists, its thread gets the clocks (base/clock.h), Timer, sleep_for() and all randomness
// (base/random.h) from it, and a WorkerPool runs its work on the loop. It uses no thread and no
// file descriptor, so the process may fork. A thread has at most one, which outlives everything
// that uses its loop.

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <utility>

#include "base/loop.h"
#include "base/random.h"

namespace base {

class VirtualTime {
  public:
    using Duration = std::chrono::nanoseconds;
    using WallTime = std::chrono::system_clock::time_point;
    using TimerId = std::pair<SteadyTime, std::uint64_t>;

    // 2030-01-01T00:00:00Z.
    static constexpr WallTime kDefaultStart{std::chrono::seconds(1'893'456'000)};

    explicit VirtualTime(std::uint64_t seed, WallTime start = kDefaultStart);
    ~VirtualTime();
    VirtualTime(const VirtualTime&) = delete;
    VirtualTime& operator=(const VirtualTime&) = delete;

    // That of this thread; null in real time.
    static VirtualTime* current();

    Loop& loop() { return *loop_; }
    Random& random() { return random_; }
    void reseed(std::uint64_t seed) { random_ = Random(seed); }

    SteadyTime steady_now() const { return now_; }
    WallTime system_now() const { return wall_origin_ + now_.time_since_epoch(); }
    // Moves only the calendar clock, in either direction.
    void jump_wall_clock(Duration delta) { wall_origin_ += delta; }

    // Runs the loop for `duration`. Not from a handler.
    void run_for(Duration duration);
    // The same, but returns true as soon as `done` does. It is called whenever the loop is idle.
    bool run_until(const std::function<bool()>& done, Duration limit);

    // Runs `callback` on the loop a few microseconds after `due`. The seed chooses how many, and
    // thereby the order of timers that are due together.
    TimerId schedule(SteadyTime due, UniqueFunction<void()> callback);
    // Removes a timer and returns its callback; null if it has fired.
    UniqueFunction<void()> cancel(TimerId id);

  private:
    Random random_;
    // Far from the epoch, which stands for "long ago" in default-constructed times.
    SteadyTime now_{std::chrono::days(365)};
    WallTime wall_origin_;
    std::map<TimerId, UniqueFunction<void()>> timers_;
    std::uint64_t scheduled_ = 0;
    std::unique_ptr<Loop> loop_;
};

inline bool in_virtual_time() {
    return VirtualTime::current() != nullptr;
}

}  // namespace base
