#pragma once
// QuorumTime: how this host's clock compares with those of the cluster's voters. Certificates and
// revocations carry dates that every node acts on, so no single clock may decide them.
//
// The clocks come from the Date header of the members' client ports. The responses are not
// authenticated, because a host with a wrong clock rejects every certificate.

#include <chrono>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"

namespace hosts {

class HostFiles;

// Two clocks agree if they differ by at most this.
inline constexpr std::chrono::seconds kClockTolerance{60};

// The detail of the errors below.
struct WrongClock : base::ErrorDetail {};
bool is_wrong_clock(const base::Error& error);

struct QuorumTime {
    // How far each other voter's clock is ahead of this host's, by client URL. Nullopt if it has
    // not responded. This host counts as one more voter.
    std::map<std::string, std::optional<std::chrono::seconds>> offsets;

    // Queries the voters that the host directory names. Blocks for up to four seconds, unless a
    // recent result is still good: one that no step of this host's clock has outdated. Until such
    // a step, a voter that has disagreed and is now silent still disagrees. Any thread.
    static QuorumTime measure(const HostFiles& files);

    // For a change that this node can repeat later, such as its own certificate: it fails if more
    // clocks disagree than agree. A node whose certificate has expired gets no response at all.
    base::Status check_not_outvoted() const;
    // For a change of all nodes: it fails unless a quorum agrees.
    base::Status check_confirmed() const;
    // For a change that every node must follow with new certificates.
    base::Status check_unanimous() const;

    // The largest offset among the clocks that agree, this host's included.
    std::chrono::seconds lead() const;
};

}  // namespace hosts
