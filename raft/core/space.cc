// Members that are low on disk space. While the voters that have space are a quorum, the others are
// dispensable: they hand the leadership over, and their clients are better served elsewhere.
// Otherwise nothing moves, because no member could do better.

#include "raft/core/core.h"

namespace raft {

namespace {
// In election timeouts. The first outlasts a change of leader.
constexpr std::uint64_t kDispensableFor = 2;
constexpr std::uint64_t kHandOverRetry = 10;
}  // namespace

bool Core::quorum_has_space() const {
    CHECK(role_ == Role::kLeader);
    return config().majority([this](NodeId id) {
        if (id == options_.id) return !low_space_;
        const Progress& p = lead_.progress.at(id);
        return p.alive() && !p.lacks_state && !p.low_space.value_or(true);
    });
}

void Core::note_dispensable() {
    dispensable_until_ = now_ + kDispensableFor * timeouts_.handover();
}

void Core::check_space() {
    if (!low_space_ || !quorum_has_space()) return;
    note_dispensable();
    // A transfer blocks proposals, so one that has failed is not repeated at once.
    if (lead_.transferee != kNobody || now_ < lead_.next_hand_over) return;
    lead_.next_hand_over = now_ + kHandOverRetry * timeouts_.handover();
    ++counters_.space_transfers;
    start_transfer(kNobody);
}

}  // namespace raft
