// Members that have lost their state machine, but not their log. Such a member keeps its part in
// the quorum while it waits for a snapshot. It may also be elected, because its log may be the only
// complete one. It then brings a member that has a state up to date, and hands over to it.

#include "base/check.h"
#include "raft/core/core.h"

namespace raft {

void Core::supply_state(NodeId to, Progress& p) {
    CHECK(is_leader());
    if (lacks_state()) {
        const bool can_lead =
            !p.lacks_state && !p.repairing.value_or(true) && p.state == Progress::State::kReplicate;
        if (can_lead && lead_.transferee == kNobody) start_transfer(to);
        return;
    }
    if (!p.lacks_state || p.receives_state || now_ < p.state_due) return;
    if (p.state != Progress::State::kReplicate) return;
    p.receives_state = true;
    ++counters_.snapshots_wanted;
    snapshots_.push_back(to);
}

void Core::state_restored(Index index) {
    CHECK(lacks_state() && index >= log_.base().index && index <= log_.commit());
    emitted_ = applied_ = index;
}

}  // namespace raft
