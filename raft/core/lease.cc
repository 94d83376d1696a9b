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

#include "raft/core/lease.h"

#include <algorithm>

#include "base/check.h"
#include "base/planted.h"
#include "raft/core/core.h"

namespace raft {

namespace {
constexpr std::size_t kMaxRoundsKept = 64;
}  // namespace

void Promises::inherit_none() {
    CHECK(!inherited_until_ms_, "the inherited promises are already known");
    inherited_until_ms_ = 0;
}

void Promises::set_clock(std::uint64_t ms, std::uint64_t stored_ms) {
    now_ms_ = std::max(now_ms_, ms);
    if (!inherited_until_ms_) inherited_until_ms_ = now_ms_ + stored_ms;
}

void Promises::give(std::uint64_t length_ms) {
    until_ms_ = std::max(until_ms_, now_ms_ + length_ms);
}

void LeaderLease::note_round(std::uint64_t sequence, std::uint64_t now_ms) {
    CHECK(rounds_.empty() ||
          (sequence == rounds_.back().first + 1 && now_ms >= rounds_.back().second));
    rounds_.emplace_back(sequence, now_ms);
    if (rounds_.size() > kMaxRoundsKept) rounds_.pop_front();
}

std::optional<std::uint64_t> LeaderLease::sent_ms(std::uint64_t sequence) const {
    if (rounds_.empty() || sequence < rounds_.front().first) return std::nullopt;
    CHECK(sequence <= rounds_.back().first, "the round {} has not been sent", sequence);
    return rounds_[sequence - rounds_.front().first].second;
}

void Core::set_clock(std::uint64_t ms) {
    promises_.set_clock(ms, hard_.promise_ms);
    if (!promises_.has_inherited()) hard_.promise_ms = leases() ? options_.promise_ms : 0;
}

bool Core::holds_lease() const {
    return leases() && lead_.lease.holds(promises_.now_ms()) && log_.commit() >= lead_.term_start;
}

void Core::promise(Message* heartbeat_response) {
    if (!leases()) return;
    heartbeat_response->lease_ms = options_.lease_ms;
    promises_.give(options_.promise_ms);
}

void Core::note_promise(Progress& p, const Message& m) {
    const auto sent_ms = lead_.lease.sent_ms(m.context);
    if (m.lease_ms == 0 || !sent_ms) return;
    const bool assumes = base::planted(base::PlantedBug::kLeaseByOwnSetting);
    p.lease_until_ms =
        std::max(p.lease_until_ms, *sent_ms + (assumes ? options_.lease_ms : m.lease_ms));
    renew_lease();
}

void Core::renew_lease() {
    lead_.lease.set_end(quorum_value([this](NodeId id, const Progress& p) {
        return id == options_.id ? UINT64_MAX : p.lease_until_ms;
    }));
}

}  // namespace raft
