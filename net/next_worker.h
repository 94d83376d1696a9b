#pragma once
// Chooses the worker for a new connection. Pure.

#include <algorithm>
#include <cstddef>
#include <span>

#include "base/check.h"

namespace net {

// `connections` has the number of open connections of each worker, and `last` is the previous
// result. Workers take turns, because new connections are the busiest: a burst must not all go to
// the worker that has the fewest. One that has over an eighth more than the fewest is skipped.
inline std::size_t next_worker(std::span<const std::size_t> connections, std::size_t last) {
    CHECK(!connections.empty());
    const std::size_t fewest = std::ranges::min(connections);
    for (std::size_t next = last;;) {
        next = (next + 1) % connections.size();
        if (connections[next] <= fewest + fewest / 8) return next;
    }
}

}  // namespace net
