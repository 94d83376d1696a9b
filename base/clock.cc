#include "base/clock.h"

namespace base {

std::chrono::steady_clock::time_point steady_now() {
    return std::chrono::steady_clock::now();
}

std::chrono::system_clock::time_point system_now() {
    return std::chrono::system_clock::now();
}

}  // namespace base
