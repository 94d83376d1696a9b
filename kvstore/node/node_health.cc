// Node: whether this member serves, for health checks and metrics.

#include "kvstore/errors.h"
#include "kvstore/node/node.h"

namespace kvstore {

void Node::probe(base::UniqueFunction<void(base::Status)> done) {
    if (lacks_leader_) return done(errors::no_leader());
    const Probe waiting =
        std::make_shared<base::UniqueFunction<void(base::Status)>>(std::move(done));
    probes_.push_back(waiting);
    replica_.read_index([this, alive = alive_, waiting](base::Result<raft::Index> index) {
        if (*alive) std::erase(probes_, waiting);
        if (*waiting)
            std::exchange(*waiting, nullptr)(index ? base::Status() : base::Status(index.error()));
    });
}

// At each tick, and when the leader changes.
void Node::watch_leader() {
    const std::int64_t now = machine_.now_ms();
    if (replica_.leader() != raft::kNobody)
        leader_lost_ms_.reset();
    else if (!leader_lost_ms_)
        leader_lost_ms_ = now;
    lacks_leader_ =
        leader_lost_ms_ && now - *leader_lost_ms_ >= replica_.handover_timeout().count();
    if (!lacks_leader_) return;
    for (const Probe& waiting : std::exchange(probes_, {}))
        if (*waiting) std::exchange(*waiting, nullptr)(errors::no_leader());
}

}  // namespace kvstore
