#pragma once
// Waiting in commands. Blocking.

#include <thread>

#include "base/loop.h"
#include "hosts/system/progress.h"

namespace tools {

// Calls `attempt`, which returns a Result, until it succeeds or `patience` is over, or
// `is_transient` is false for its error. Returns the last result.
template <class Attempt, class Predicate = std::nullptr_t>
auto retry_for(base::Millis patience, const Attempt& attempt, const Predicate& is_transient = {}) {
    const auto deadline = std::chrono::steady_clock::now() + patience;
    for (;;) {
        auto result = attempt();
        if (result || std::chrono::steady_clock::now() > deadline) return result;
        if constexpr (!std::is_null_pointer_v<Predicate>)
            if (!is_transient(result.error())) return result;
        std::this_thread::sleep_for(base::Millis(100));
    }
}

// The same for a wait that may take minutes: it prints the error every ten seconds.
template <class Attempt>
auto retry_verbosely(base::Millis patience, const Attempt& attempt) {
    auto last = std::chrono::steady_clock::now();
    return retry_for(patience, [&] {
        auto result = attempt();
        const auto now = std::chrono::steady_clock::now();
        if (!result && now > last + std::chrono::seconds(10)) {
            say("waiting: {}", result.error().message);
            last = now;
        }
        return result;
    });
}

// Returns false soon after `stop` is requested.
inline bool sleep_unless_stopped(base::Millis time, const std::stop_token& stop) {
    constexpr base::Millis kStep{100};
    for (; time.count() > 0 && !stop.stop_requested(); time -= kStep)
        std::this_thread::sleep_for(std::min(time, kStep));
    return !stop.stop_requested();
}

}  // namespace tools
