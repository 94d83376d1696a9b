// A replica's time. The core counts ticks, but most of them change nothing, so the replica sleeps
// until one can, and delivers those that have passed before each input.

#include <algorithm>

#include "kvstore/replica/errors.h"
#include "kvstore/replica/replica_impl.h"

namespace kvstore {
namespace {

// The precision of deadlines on an idle member.
constexpr base::Millis kMaxSleep{1000};
// With the timer's precision, no message waits for over 5 ms.
constexpr base::Millis kDeferral{4};
constexpr base::Millis kMeasurement{100};
constexpr base::Millis kHousekeeping{1000};

}  // namespace

void Replica::Impl::advance(base::Millis time) {
    if (!started || stopping) return;
    if (defers_until && time >= *defers_until) core->end_deferral();
    if (!core->is_deferring()) defers_until.reset();
    // Time that the process overslept does not count: it could not hear its peers meanwhile.
    const std::int64_t due = (std::min(time, ticks_at) - ticked_at) / options.tick;
    if (due <= 0) return;
    ticked_at += due * options.tick;
    if (time - ticked_at >= options.tick) ticked_at = time;
    const std::uint64_t before = std::exchange(ticks, ticks + due);
    const auto has_passed = [&](base::Millis period) {
        return ticks / ticks_of(period) != before / ticks_of(period);
    };
    if (has_passed(kMeasurement)) {
        look_for_space();
        measure_links();
    }
    tell_time();
    core->set_low_space(storage_full || scarce);
    for (std::int64_t i = 0; i < due; ++i)
        core->tick();
    expire(time);
    // Anything that could not be sent waits for a leader.
    std::vector<std::uint64_t> waiting;
    for (const auto& [sequence, change] : changes)
        if (change.waiting) waiting.push_back(sequence);
    for (const std::uint64_t sequence : waiting)
        try_change(sequence);
    flush();
    if (has_passed(kHousekeeping)) housekeeping();
}

void Replica::Impl::plan_wake_up() {
    const bool retries = proposals.has_unsent() || !changes.empty();
    const std::uint32_t idle = retries ? 1 : std::min(core->idle_ticks(), ticks_of(kMaxSleep));
    const base::Millis wanted = ticked_at + idle * options.tick;
    if (ticks_at <= ticked_at || ticks_at > wanted) ticks_at = wanted;
    if (core->is_deferring() && !defers_until) defers_until = now() + kDeferral;
    const base::Millis next = core->has_deferred() ? std::min(ticks_at, *defers_until) : ticks_at;
    if (wakes_at && *wakes_at <= next) return;
    wakes_at = next;
    env.clock->cancel();
    env.clock->every(std::max(next - now(), base::Millis(1)), [this, next] {
        wakes_at.reset();
        advance(std::max(now(), next));
        pump();
    });
}

void Replica::Impl::expire(base::Millis time) {
    const base::Error error =
        core->leader() == raft::kNobody ? errors::timeout_leader_failed() : errors::timeout();
    for (auto& done : proposals.take_expired(time))
        done(error);
    if (reads.size() > 0)
        for (auto& done : reads.take_expired(time))
            done(error);
    for (auto& done : take_changes([time](const PendingChange& c) { return c.deadline <= time; }))
        done(error);
    fail_calls(error, [time](const PendingCall& call) { return call.deadline <= time; });
    std::vector<DoneCallback> late_transfers;
    std::erase_if(transfers, [&](PendingTransfer& transfer) {
        if (transfer.deadline > time) return false;
        late_transfers.push_back(std::move(transfer.done));
        return true;
    });
    for (auto& done : late_transfers)
        done(error);
}

void Replica::Impl::measure_links() {
    base::Millis longest{0};
    for (const raft::PeerAddress& peer : addresses)
        if (core->config().is_voter(peer.id))
            longest = std::max(longest, env.peers->link(peer.id).round_trip);
    core->set_round_trip(longest / options.tick);
}

void Replica::Impl::housekeeping() {
    maybe_compact();
    // A commit is noted with the next entry. If none comes, a restart must not make this member
    // forget it: only what members know to be committed is safe from a rolled-back disk.
    const raft::Log& log = core->log();
    const bool is_idle = std::exchange(last_at_housekeeping, log.last_index()) == log.last_index();
    if (is_idle && !installing && !storage_full && !scarce && core->config().voters() > 1)
        wal->note_commit(std::min(log.commit(), log.stable()));
    if (peers_update_at == base::Millis{0}) return;
    // A removed member stays connected until it can have heard that its removal is committed.
    if (core->log().config_index() > core->log().commit()) peers_update_at = now();
    if (now() - peers_update_at <= kHousekeeping) return;
    peers_update_at = base::Millis{0};
    update_peers();
}

base::Millis Replica::request_timeout() const {
    return impl_->options.request_timeout + impl_->failover_delay();
}

base::Millis Replica::handover_timeout() const {
    return impl_->options.tick * impl_->core->timeouts().handover();
}

}  // namespace kvstore
