// Members that have lost entries which they may have acknowledged, or votes which they may have
// given. Such a member does not vote, and its responses count in no quorum. It names its repair
// with a random number. The leader then appends an entry, and the *others* commit it. That proves
// that the leader is current, and it ends each election that could still count a forgotten vote.
// The repair is over once the member durably has that entry.
//
// After Alagappan et al., "Protocol-Aware Recovery for Consensus-Based Storage" (FAST 2018).

#include "raft/core/repair.h"

#include <algorithm>

#include "base/check.h"
#include "base/planted.h"
#include "raft/core/core.h"

namespace raft {

void Repair::begin(Term term, NodeId witness) {
    CHECK(!damaged_in_, "a repair is in progress");
    damaged_in_ = term;
    witness_ = witness;
    has_begun_ = true;
    has_ended_ = false;
}

// What a rival misses here belongs to the other side of a fork, which may never have a quorum.
bool Repair::withdraw(NodeId rival) {
    if (rival != witness_) return false;
    witness_ = kNobody;
    damaged_in_.reset();
    has_begun_ = false;
    has_ended_ = true;
    return true;
}

void Repair::confirm(Index index) {
    CHECK(awaits_confirmation());
    ends_at_ = index;
    witness_ = kNobody;
}

void Repair::end(Index stored) {
    CHECK(damaged_in_ && may_end(stored));
    damaged_in_.reset();
    ends_at_.reset();
    has_ended_ = true;
}

std::uint64_t Core::repair_name() const {
    return (options_.origin.value() + options_.seed + counters_.repairs) << 1U | 1U;
}

// Within a term, a follower never drops what it has acknowledged.
bool Core::proves_loss(const Message& m) const {
    if (m.type != MessageType::kHeartbeat && m.type != MessageType::kCommit) return false;
    if (m.term < hard_.term || base::planted(base::PlantedBug::kRolledBackVotes)) return false;
    if (std::max(m.index, m.commit) > log_.last_index()) return true;
    return m.log_term != Term(0) && log_.term(m.index).value_or(m.log_term) != m.log_term;
}

void Core::check_own_data(const Message& m) {
    // The sender knows that this member has run, but its log is new: the disk was emptied.
    const bool lacks_history =
        log_.last_index() <= Index(1) || (has_other_origin(m) && !has_committed_origin());
    const bool is_emptied =
        m.has_run && lacks_history && !base::planted(base::PlantedBug::kEmptiedVotes);
    if (repairing() || !(is_emptied || proves_loss(m))) return;
    repair_.begin(std::max(hard_.term, m.term), is_emptied ? kNobody : m.from);
    votes_.reset();
    become_follower(hard_.term, kNobody);
}

void Core::note_repair(Progress& p, const Message& m) {
    if (m.repair == 0 || m.repair == p.repair) return;
    append_own(EntryType::kData, nullptr);
    p.repair = m.repair;
    p.repair_index = log_.last_index();
    // It has forgotten its promises, too, and the responses that carry them may still arrive.
    p.lease_until_ms = 0;
    lead_.lease.forget_rounds();
    renew_lease();
    broadcast_append();
}

bool Core::counts(const Progress& p) const {
    return p.repair_index <= log_.commit() || base::planted(base::PlantedBug::kRepairCountsItself);
}

void Core::follow_repair(const Message& m) {
    if (repair_.awaits_confirmation() && is_from_leader(m.type)) {
        const bool confirms = !base::planted(base::PlantedBug::kRepairUnconfirmed);
        if (confirms && m.repair == repair_name()) repair_.confirm(m.committed.index);
        if (!confirms && log_.committed().term == hard_.term) repair_.confirm(log_.commit());
    }
    maybe_repaired();
}

void Core::maybe_repaired() {
    const Index stored = std::min(log_.stable(), log_.commit());
    if (!repair_.may_end(stored)) return;
    // The log already stands where a snapshot ends that is not installed yet.
    if (install_ || std::ranges::any_of(writes_, &PendingWrite::install)) return;
    repair_.end(stored);
    ++counters_.repairs;
}

}  // namespace raft
