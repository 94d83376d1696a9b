#include "base/clock.h"

#include "base/virtual_time.h"

namespace base {

std::chrono::steady_clock::time_point steady_now() {
    if (const auto* time = VirtualTime::current()) return time->steady_now();
    return std::chrono::steady_clock::now();
}

std::chrono::system_clock::time_point system_now() {
    if (const auto* time = VirtualTime::current()) return time->system_now();
    return std::chrono::system_clock::now();
}

}  // namespace base
