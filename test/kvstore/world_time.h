#pragma once
// A member's timers and clock in the simulator's virtual time.

#include "kvstore/node/timers.h"
#include "kvstore/replica/environment.h"
#include "test/sim/world.h"

namespace kvstore {

using Callback = base::UniqueFunction<void()>;

class WorldTimer final : public Timers::Timer {
  public:
    explicit WorldTimer(sim::World& world) : world_(world) {}
    void after(base::Millis delay, Callback f) override { set(delay, std::move(f), false); }
    void every(base::Millis period, Callback f) override { set(period, std::move(f), true); }
    void cancel() { callback_.reset(); }

  private:
    void set(base::Millis delay, Callback f, bool repeats) {
        callback_ = std::make_shared<Callback>(std::move(f));
        wait(static_cast<sim::Micros>(delay.count()) * sim::kMilli, repeats);
    }
    void wait(sim::Micros delay, bool repeats) {
        world_.after(delay, [this, delay, repeats, weak = std::weak_ptr(callback_)] {
            const auto f = weak.lock();
            if (!f) return;
            if (repeats) wait(delay, true);
            (*f)();
        });
    }

    sim::World& world_;
    std::shared_ptr<Callback> callback_;
};

class WorldTime final : public Timers, public Clock {
  public:
    explicit WorldTime(sim::World& world) : world_(world), timer_(world) {}
    void post(Callback f) override { world_.after(1, std::move(f)); }
    std::unique_ptr<Timer> make_timer() override { return std::make_unique<WorldTimer>(world_); }
    base::Millis now() const override { return base::Millis(world_.now() / sim::kMilli); }
    void every(base::Millis period, Callback f) override { timer_.every(period, std::move(f)); }
    void cancel() override { timer_.cancel(); }
    void defer(Callback f) override { post(std::move(f)); }

  private:
    sim::World& world_;
    WorldTimer timer_;
};

}  // namespace kvstore
