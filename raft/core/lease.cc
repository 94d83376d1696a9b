// Lease reads (thesis §6.4.1): a leader answers reads alone for as long as nobody else can have
// been elected. A follower that answers a heartbeat promises to help nobody to depose the leader
// for promise_ms from then on: neither its vote nor its pre-vote nor a candidacy of its own. Once a
// majority has promised, the leader's lease runs for lease_ms from when the heartbeat was *sent*.
// Both are measured by a clock (set_clock), not by ticks: a process that was paused must not take
// the ticks that it missed for time that did not pass.
//
// What would break the promise, and why it does not: a follower that restarts begins with a promise
// as if it had just heard the leader; a higher term makes nobody forget his promise; a candidate
// that the leader itself called up is voted for at once, so a leader that has called one up has no
// lease for the rest of its term. Members that do not make promises are not counted, so a group may
// go over from one way to the other member by member.

#include <algorithm>

#include "raft/core/core.h"

namespace raft {

namespace {
constexpr std::size_t kMaxRoundsKept = 64;
}  // namespace

bool Core::holds_lease() const {
    return leases() && !lead_.lease_void && clock_ms_ < lead_.lease_until_ms &&
           log_.commit() >= lead_.term_start;
}

void Core::promise(Message* heartbeat_response) {
    if (!leases()) return;
    heartbeat_response->lease = true;
    promised_until_ms_ = std::max(promised_until_ms_, clock_ms_ + options_.promise_ms);
}

// Each heartbeat renews the lease, so each is a round of its own; the first one is 1.
bool Core::needs_new_round() const {
    if (!leases()) return false;
    return lead_.read_sequence == 0 ||
           (!lead_.rounds.empty() && lead_.rounds.back().first == lead_.read_sequence);
}

// The round lead_.read_sequence goes out now.
void Core::round_sent() {
    if (!leases()) return;
    lead_.rounds.emplace_back(lead_.read_sequence, clock_ms_);
    if (lead_.rounds.size() > kMaxRoundsKept) lead_.rounds.pop_front();
}

void Core::renew_lease() {
    const std::uint64_t promised = config().quorum_value([&](NodeId id) {
        return id == options_.id ? lead_.read_sequence : lead_.progress.at(id).lease_ack;
    });
    // The newest round stays: needs_new_round() must see that its number is used.
    while (!lead_.rounds.empty() && lead_.rounds.front().first <= promised) {
        lead_.lease_until_ms = lead_.rounds.front().second + options_.lease_ms;
        if (lead_.rounds.size() == 1) break;
        lead_.rounds.pop_front();
    }
}

}  // namespace raft
