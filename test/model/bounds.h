#pragma once
// Bounds: which schedules a search explores. Any number of messages may be lost, any timer may fire
// whenever no message is under way, and every other event has a limit.

#include <array>
#include <cstdint>
#include <string_view>

#include "base/result.h"

namespace model {

enum Limit : std::uint8_t {
    kElections,  // candidacies, whether they win or not
    kProposals,
    kReads,
    kDelays,  // messages that arrive again or late, at any later time
    kStalls,  // disks whose writes end at any later time
    kCrashes,
    kEmptied,    // disks that are emptied, or lose the end of their log to corruption
    kRollbacks,  // disks that return to any earlier durable state
    kChanges,    // of the membership
    kTransfers,
    kClockSteps,  // of half the first promise. With any, the members use lease reads
    kHeartbeats,  // only with lease reads; otherwise they are unlimited
    kLimits,
};

struct Bounds {
    std::uint8_t voters = 3;
    std::uint8_t learners = 0;
    // Without it, member 1 leads at first, and all members know that the others have run.
    bool is_new = false;
    bool sends_one_entry = false;  // in a message
    bool is_coarse = false;        // see raft::Detail
    std::array<std::uint8_t, kLimits> limits{};

    bool has_leases() const { return limits[kClockSteps] > 0; }
};

// From words such as "voters=5 elections=2 crashes=1". The error names the word that is wrong.
base::Result<Bounds> parse_bounds(std::string_view text);

}  // namespace model
