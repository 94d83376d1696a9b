#pragma once
// Waiting in commands. Blocking.

#include <thread>

#include "base/loop.h"

namespace tools {

// Calls `attempt`, which returns a Result, until it succeeds or `patience` is over. Returns the
// last result.
template <class Attempt>
auto retry_for(base::Millis patience, const Attempt& attempt) {
    const auto deadline = std::chrono::steady_clock::now() + patience;
    for (;;) {
        auto result = attempt();
        if (result || std::chrono::steady_clock::now() > deadline) return result;
        std::this_thread::sleep_for(base::Millis(100));
    }
}

}  // namespace tools
