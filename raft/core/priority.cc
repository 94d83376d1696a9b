// Leader priority: a leader hands the leadership to a voter of higher priority. Only to one that
// has been in contact and has had all that is committed for a while without a break, and after each
// time it waits twice as long as before when the leadership comes back soon: what does not stay
// there is not sent back and forth. A leader with kLowestPriority begins with the shortest wait.

#include <algorithm>

#include "raft/core/core.h"

namespace raft {

namespace {
// Election timeouts.
constexpr std::uint64_t kPatience = 10;
constexpr std::uint64_t kMaxPatience = 1280;
}  // namespace

// This member leads now.
void Core::begin_priority() {
    lead_.commit_before = log_.commit();
    const std::uint64_t usual = kPatience * options_.election_ticks;
    if (gave_away_at_ > 0 && now_ - gave_away_at_ <= 4 * std::max(patience_, usual)) return;
    patience_ = options_.priority == kLowestPriority ? options_.heartbeat_ticks : usual;
}

// The voter of the highest priority above our own that has all that was committed at the last look.
NodeId Core::preferred_leader() const {
    NodeId best = kNobody;
    Priority highest = options_.priority;
    for (const Peer& peer : config().peers) {
        if (peer.learner || peer.id == options_.id) continue;
        const Progress& p = lead_.progress.at(peer.id);
        const bool follows =
            p.state == Progress::State::kReplicate && p.match >= lead_.commit_before &&
            !p.lacks_state;
        if (!p.alive() || !follows || p.low_space.value_or(false) || p.priority <= highest)
            continue;
        highest = p.priority;
        best = peer.id;
    }
    return best;
}

void Core::check_priority() {
    const NodeId best = preferred_leader();
    lead_.commit_before = log_.commit();
    if (best != lead_.preferred) {
        lead_.preferred = best;
        lead_.preferred_since = now_;
    }
    if (best == kNobody || now_ - lead_.preferred_since < patience_ || lead_.transferee != kNobody)
        return;
    if (log_.config_index() > log_.commit() || log_.commit() < lead_.term_start) return;
    patience_ = std::min(2 * patience_, kMaxPatience * options_.election_ticks);
    lead_.preferred_since = gave_away_at_ = now_;
    ++counters_.priority_transfers;
    start_transfer(best);
}

}  // namespace raft
