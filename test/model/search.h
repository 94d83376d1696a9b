#pragma once
// The breadth-first search of all states within some bounds. It keeps a 64-bit hash of each state,
// so with a billion states it misses one with a probability of about 3%.

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>

#include "test/model/bounds.h"

namespace model {

struct Finding {
    std::uint64_t states = 0;
    std::uint64_t member_states = 0;
    std::uint64_t depth = 0;   // all schedules of up to so many steps were explored
    bool is_complete = false;  // there are no others
    std::optional<std::string> violation;
    std::string trace;  // the shortest one that ends in the violation, as in test/data/raft
};

struct Budget {
    std::chrono::seconds time = std::chrono::hours(1000);
    std::uint64_t memory_bytes = UINT64_MAX;
};

// A CHECK that fails in the core prints the trace that leads to it, and ends the process.
Finding search(const Bounds& bounds, Budget budget);

}  // namespace model
