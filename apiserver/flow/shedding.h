#pragma once
// What to drop when memory is short. Pure.

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace apiserver::flow {

// What it costs a client to lose something, cheapest first.
enum class RetryCost : std::uint8_t {
    kNone,      // a queued request, a connection without credentials
    kLow,       // a read in progress, a watch with a backlog
    kMedium,    // a connection that is idle or not being read
    kHigh,      // a watch that is up to date, a connection in use
    kInfinite,  // a write in progress
};

// Memory that a request, a watch or a connection holds.
struct Holding {
    std::size_t bytes = 0;
    RetryCost cost = RetryCost::kInfinite;
    std::string_view user = {};
};

struct ShedLimits {
    std::size_t excess = 0;               // how much should be freed
    std::size_t floor = 0;                // users that hold no more than this lose nothing
    RetryCost most = RetryCost::kMedium;  // dearer holdings are neither counted nor dropped
};

struct ShedPlan {
    std::vector<std::size_t> victims;                // indexes of holdings
    std::set<std::string, std::less<>> heavy_users;  // those above the floor
    std::size_t heavy_bytes = 0;                     // what they hold
};

// Takes from the heaviest user first, and of its holdings the cheapest and then the largest first.
// Holdings may share memory, which is freed only with the last of them. So it takes at least half
// of what the heavy users hold, and a few rounds reach any amount.
ShedPlan plan_shedding(const std::vector<Holding>& holdings, const ShedLimits& limits);

}  // namespace apiserver::flow
