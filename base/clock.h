#pragma once
// The clocks of the control plane. Code above the datastore reads the time only here, so that a
// simulation can replace it. Any thread.

#include <chrono>

namespace base {

// Monotonic time, for deadlines and durations.
std::chrono::steady_clock::time_point steady_now();
// Calendar time, for timestamps. It can jump in either direction.
std::chrono::system_clock::time_point system_now();

}  // namespace base
