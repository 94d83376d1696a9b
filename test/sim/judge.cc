// The rules that hold after every step; see cluster.h.

#include <fmt/format.h>

#include "raft/core/core.h"
#include "test/sim/cluster.h"

namespace sim {

void Cluster::judge() {
    std::vector<const raft::Core*>& cores = judged_;
    cores.clear();
    for (auto& [id, host] : hosts_) {
        if (!host->serves()) continue;
        const raft::Core& core = host->replica().core();
        // What was emptied has a new log until somebody tells it that it has run before.
        host->damaged = core.repairing() || core.lacks_state() ||
                        (host->was_damaged && core.log().last_index() <= raft::Index(1));
        if (core.repairing() && !host->was_damaged) {
            // Others may hear that it runs before the log's origin is committed here.
            if (core.log().commit() > raft::Index(1))
                fail(fmt::format("member {} gives up its vote although nothing was damaged", id));
            World::cover("new members taken for emptied ones");
            host->was_damaged = true;
        }
        cores.push_back(&core);
        if (!core.is_leader()) continue;
        const auto [known, is_new] = leaders_.try_emplace(core.term(), id);
        if (known->second != id)
            fail_always(fmt::format("two leaders in term {}: {} and {}", core.term(), known->second, id));
        if (is_new) {
            world_.trace(fmt::format("member {} leads in term {}", id, core.term()));
            storms_.elected(*host);
        }
    }
    if (auto violation = model_.observe(cores)) fail_always(*std::move(violation));
    if (with_damage_ && model_.is_exceeded() && !std::exchange(is_beyond_model_, true))
        world_.trace("the faults exceed the model");
    if (is_beyond_model_ && std::exchange(is_excusable_, false)) failure_.reset();
    if (world_.events_run() % 256 == 0) judge_matching();
}

// Two logs that agree at one index agree at all before it.
void Cluster::judge_matching() {
    for (auto& [a, left] : hosts_) {
        for (auto& [b, right] : hosts_) {
            if (!left->serves() || !right->serves() || !(a < b)) continue;
            const raft::Log& x = left->replica().core().log();
            const raft::Log& y = right->replica().core().log();
            bool agreed = false;
            const raft::Index low = std::max(x.base().index, y.base().index);
            for (raft::Index i = std::min(x.last_index(), y.last_index());
                 i >= low && i > raft::Index(0); --i) {
                const bool same = x.term(i) == y.term(i);
                if (agreed && !same)
                    return fail_always(
                        fmt::format("logs of {} and {} agree after {} but not there", a, b, i));
                agreed = agreed || same;
            }
        }
    }
}

}  // namespace sim
