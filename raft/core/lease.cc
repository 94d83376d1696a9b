// Lease reads (thesis §6.4.1): a leader answers reads alone for as long as nobody else can have
// been elected. A follower that answers a heartbeat promises to help nobody to depose the leader
// for promise_ms from then on: neither its vote nor its pre-vote nor a candidacy of its own. Its
// response says for how long the leader may rely on that, from when the heartbeat was *sent*, and
// the lease lasts for as long as a majority's promises do. Both are measured by a clock
// (set_clock), not by ticks: a process that was paused must not take the ticks that it missed for
// time that did not pass.
//
// What would break the promise, and why it does not: a follower that restarts begins with the
// longest promise that it may have given, whatever its settings are now; a higher term makes nobody
// forget his promise; a candidate that the leader itself called up is voted for at once, so a
// leader that has called one up has no lease for the rest of its term. Members that do not make
// promises are not counted, so a group may change its settings member by member.

#include <algorithm>

#include "base/planted.h"
#include "raft/core/core.h"

namespace raft {

namespace {
constexpr std::size_t kMaxRoundsKept = 64;
}  // namespace

void Core::set_clock(std::uint64_t ms) {
    clock_ms_ = std::max(clock_ms_, ms);
    if (!inherited_until_ms_) inherited_until_ms_ = clock_ms_ + hard_.promise_ms;
    if (clock_ms_ >= *inherited_until_ms_) hard_.promise_ms = leases() ? options_.promise_ms : 0;
}

bool Core::promised() const {
    return !inherited_until_ms_ || clock_ms_ < std::max(*inherited_until_ms_, promised_until_ms_);
}

bool Core::holds_lease() const {
    return leases() && !lead_.lease_void && clock_ms_ < lead_.lease_until_ms &&
           log_.commit() >= lead_.term_start;
}

void Core::promise(Message* heartbeat_response) {
    if (!leases()) return;
    heartbeat_response->lease_ms = options_.lease_ms;
    promised_until_ms_ = std::max(promised_until_ms_, clock_ms_ + options_.promise_ms);
}

// The round lead_.read_sequence goes out now.
void Core::round_sent() {
    if (!leases()) return;
    lead_.rounds.emplace_back(lead_.read_sequence, clock_ms_);
    if (lead_.rounds.size() > kMaxRoundsKept) lead_.rounds.pop_front();
}

void Core::note_promise(Progress& p, const Message& m) {
    if (m.lease_ms == 0 || lead_.rounds.empty() || m.context < lead_.rounds.front().first) return;
    const std::uint64_t sent_ms = lead_.rounds.at(m.context - lead_.rounds.front().first).second;
    const bool assumes = base::planted(base::PlantedBug::kLeaseByOwnSetting);
    p.lease_until_ms =
        std::max(p.lease_until_ms, sent_ms + (assumes ? options_.lease_ms : m.lease_ms));
    renew_lease();
}

void Core::renew_lease() {
    lead_.lease_until_ms = quorum_value([this](NodeId id, const Progress& p) {
        return id == options_.id ? UINT64_MAX : p.lease_until_ms;
    });
}

}  // namespace raft
