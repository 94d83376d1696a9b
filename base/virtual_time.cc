#include "base/virtual_time.h"

#include <algorithm>

#include "base/check.h"

namespace base {
namespace {

thread_local VirtualTime* current_virtual_time = nullptr;

// At least 1 µs, so that code that polls for a deadline reaches it.
constexpr std::uint64_t kMaxTimerLatenessMicros = 32;

}  // namespace

VirtualTime::VirtualTime(std::uint64_t seed, WallTime start)
    : random_(seed), wall_origin_(start - now_.time_since_epoch()) {
    CHECK(current_virtual_time == nullptr);
    current_virtual_time = this;
    loop_ = std::make_unique<Loop>("virtual");
}

VirtualTime::~VirtualTime() {
    // One at a time, because a callback may own other timers.
    while (!timers_.empty())
        cancel(timers_.begin()->first);
    loop_.reset();
    current_virtual_time = nullptr;
}

VirtualTime* VirtualTime::current() {
    return current_virtual_time;
}

void VirtualTime::run_for(Duration duration) {
    run_until([] { return false; }, duration);
}

bool VirtualTime::run_until(const std::function<bool()>& done, Duration limit) {
    CHECK(!loop_->on_loop() && limit >= Duration::zero());
    const SteadyTime end = now_ + limit;
    for (;;) {
        loop_->run();
        if (done()) return true;
        if (timers_.empty() || timers_.begin()->first.first > end) break;
        auto next = timers_.extract(timers_.begin());
        now_ = next.key().first;
        loop_->post(std::move(next.mapped()));
    }
    now_ = end;
    return false;
}

VirtualTime::TimerId VirtualTime::schedule(SteadyTime due, UniqueFunction<void()> callback) {
    const std::chrono::microseconds lateness(random_.between(1, kMaxTimerLatenessMicros));
    const TimerId id{std::clamp(due, now_, SteadyTime::max() - lateness) + lateness, ++scheduled_};
    timers_.emplace(id, std::move(callback));
    return id;
}

UniqueFunction<void()> VirtualTime::cancel(TimerId id) {
    auto timer = timers_.extract(id);
    if (!timer) return nullptr;
    return std::move(timer.mapped());
}

}  // namespace base
