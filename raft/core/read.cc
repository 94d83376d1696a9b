// Linearizable reads without the log (thesis §6.4): note the commit index, let a majority confirm
// that we still lead, then the read may be served once that index is applied.

#include "base/planted.h"
#include "raft/core/core.h"

namespace raft {

namespace {
// How many unconfirmed heartbeat rounds may be under way before reads share one for each tick.
constexpr std::uint64_t kMaxRounds = 4;
}  // namespace

Reject Core::read_index(std::uint64_t context) {
    if (role_ == Role::kLeader) return take_read(options_.id, context);
    if (leader_ == kNobody) return Reject::kNotLeader;
    Message m = make(MessageType::kReadIndex, leader_);
    m.context = context;
    send(std::move(m));
    return Reject::kNone;
}

void Core::handle_read_index(const Message& m) {
    if (role_ != Role::kLeader) return;
    note_reader(m.from);
    take_read(m.from, m.context);
}

Reject Core::take_read(NodeId from, std::uint64_t context) {
    // A rolled-back disk may have forgotten a promise, and a rival's data depends on the response.
    if (holds_lease() && context != kChallenge) {
        ++counters_.reads;
        ++counters_.lease_reads;
        answer_read(from, context, log_.commit());
        return Reject::kNone;
    }
    if (lead_.reads.size() + lead_.early_reads.size() >= options_.max_pending_reads)
        return Reject::kBusy;
    add_read({from, context, {}, 0});
    return Reject::kNone;
}

void Core::answer_read(NodeId from, std::uint64_t context, Index index) {
    if (from == options_.id) {
        ready_reads_.push_back({context, index});
        return;
    }
    Message m = make(MessageType::kReadIndexResponse, from);
    m.index = index;
    m.context = context;
    send(std::move(m));
}

void Core::add_read(PendingRead read) {
    ++counters_.reads;
    // Until an entry of its term is committed a leader does not know what is committed.
    if (log_.commit() < lead_.term_start) {
        lead_.early_reads.push_back(read);
        return;
    }
    read.index = log_.commit();
    if (base::planted(base::PlantedBug::kStaleReadIndex)) {
        lead_.reads.push_back(read);  // of a round that was confirmed already
        return release_reads();
    }
    read.sequence = lead_.read_sequence + 1;  // the next round
    const bool room = lead_.reads.empty() || lead_.heartbeat_elapsed > 0 ||
                      lead_.read_sequence - lead_.reads.front().sequence + 1 < kMaxRounds;
    lead_.reads.push_back(read);
    lead_.read_round_wanted = true;
    if (room) {
        lead_.heartbeat_elapsed = 0;
        broadcast_heartbeat();
        release_reads();  // a single voter needs nobody
    }
}

void Core::reads_may_start() {
    if (log_.commit() < lead_.term_start) return;
    std::deque<PendingRead> waiting;
    waiting.swap(lead_.early_reads);
    for (PendingRead& read : waiting)
        add_read(read);
}

}  // namespace raft
