#pragma once
// Periodic work that is due at multiples of its period shares its wake-ups, in all threads and
// processes of a host. Timer::every() converges on whole seconds by itself. Any loop.

#include "base/clock.h"
#include "base/coro.h"

namespace base {

// When the steady clock next shows a multiple of `period`, which is positive.
inline SteadyTime next_beat(Millis period) {
    const SteadyTime now = steady_now();
    return now + (period - now.time_since_epoch() % period);
}

// As sleep_for(), until next_beat(). In virtual time, for the whole period.
Task<void> sleep_until_beat(Millis period);

}  // namespace base
