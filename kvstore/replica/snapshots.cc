// Snapshot streams in and out, and dropping the log behind the state machine.

#include <fmt/format.h>

#include <algorithm>

#include "base/check.h"
#include "base/log.h"
#include "kvstore/replica/errors.h"
#include "kvstore/replica/replica_impl.h"

namespace kvstore {

using raft::Position;

// ------------------------------------------------------------------ out

void Replica::Impl::send_snapshot(raft::NodeId to) {
    if (now() < receivers[to].next_attempt)
        return later([this, to] { core->snapshot_finished(to, {}, false); });
    const std::uint64_t number = ++last_stream;
    streams[to] = {machine.applied(), number};
    auto opened = [this, to, number, term = core->term(), weak = std::weak_ptr<bool>(alive)](
                      base::Result<std::unique_ptr<SnapshotReader>> reader) {
        if (weak.expired() || stopping) return;
        const auto stream = streams.find(to);
        if (stream == streams.end() || stream->second.number != number) return;
        if (reader && (!core->is_leader() || core->term() != term ||
                       (*reader)->position().index < core->log().base().index))
            reader = base::Error(base::Code::kAborted, "it was outdated before it could be sent");
        if (!reader)
            return later([this, to, number, why = reader.error()] { end_stream(to, number, why); });
        stream->second.position = (*reader)->position();
        stream_snapshot(core->make(raft::MessageType::kSnapshot, to), std::move(*reader));
    };
    if (receivers[to].cluster_version < base::kVersionOfSnapshotFiles) return opened(machine.open_snapshot());
    machine.prepare_snapshot(std::move(opened));
}

void Replica::Impl::stream_snapshot(raft::Message head, std::shared_ptr<SnapshotReader> reader) {
    const raft::NodeId to = head.to;
    head.index = reader->position().index;
    head.log_term = reader->position().term;
    head.payload = std::make_shared<const std::string>(
        encode(raft::ConfigEntry{{}, core->log().config_at(head.index)}));
    LOG_INFO("replica", "sending a snapshot at index {} to {:x}", head.index, to);
    auto chunks = [r = std::move(reader), bytes = options.snapshot_chunk_bytes,
                   is_first = true](std::string_view held) mutable -> raft::Chunk {
        if (std::exchange(is_first, false)) r->skip(held);
        if (!r->is_ready()) return std::optional<std::string>();
        TRY(std::string chunk, r->next(bytes));
        return std::optional(std::move(chunk));
    };
    env.peers->send_snapshot(std::move(head), std::move(chunks),
                             [this, to, number = streams.at(to).number,
                              weak = std::weak_ptr<bool>(alive)](const base::Status& status) {
                                 if (weak.expired()) return;
                                 end_stream(to, number, status);
                                 pump();
                             });
}

void Replica::Impl::end_stream(raft::NodeId to, std::uint64_t number, const base::Status& status) {
    if (!status) LOG_WARN("replica", "the snapshot for {:x} failed: {}", to, status.error().message);
    if (status) ++counters.snapshots_sent;
    // Each attempt writes the memtable out, and a member without space fails all of them at once.
    constexpr int kQuickAttempts = 5;
    Receiver& receiver = receivers[to];
    receiver.failures = status ? 0 : receiver.failures + 1;
    if (receiver.failures >= kQuickAttempts) receiver.next_attempt = now() + base::Millis(2000);
    // What the core waits for is the stream that took this one's place.
    const auto stream = streams.find(to);
    if (stream == streams.end() || stream->second.number != number) return;
    const Position position = stream->second.position;
    streams.erase(stream);
    core->snapshot_finished(to, position, status.has_value());
}

// ------------------------------------------------------------------ in

base::Status Replica::Impl::on_snapshot_begin(const raft::Message& head) {
    if (!started || stopping || installing) return errors::stopped();
    const bool is_useful = core->lacks_state() ? head.index >= core->log().base().index
                                               : head.index > core->log().commit();
    if (head.term < core->term() || !is_useful) {
        // The leader does not know how far this member is: the core tells it.
        core->step(head);
        pump();
        return base::Error(base::Code::kFailedPrecondition, "the snapshot is not needed");
    }
    incoming.reset();
    TRY(auto writer, machine.begin_install({head.index, head.log_term}));
    incoming = Incoming{head, std::move(writer)};
    LOG_INFO("replica", "receiving a snapshot at index {} from {:x}", head.index, head.from);
    return {};
}

std::string Replica::Impl::snapshot_held() {
    return incoming ? incoming->writer->held() : "";
}

base::Status Replica::Impl::on_snapshot_chunk(raft::NodeId from, std::string_view chunk) {
    if (!incoming || incoming->head.from != from || installing)
        return base::Error(base::Code::kAborted, "superseded by another snapshot");
    const base::Status written = incoming->writer->write(chunk);
    if (!written)
        LOG_WARN("replica", "cannot take the snapshot from {:x}: {}", from, written.error().message);
    return written;
}

base::Status Replica::Impl::on_snapshot_end(raft::NodeId from) {
    if (!incoming || incoming->head.from != from || installing)
        return base::Error(base::Code::kAborted, "superseded by another snapshot");
    // Nothing is given up for a copy that is not whole.
    if (auto sealed = incoming->writer->seal(); !sealed) {
        LOG_WARN("replica", "rejected the snapshot from {:x}: {}", from, sealed.error().message);
        incoming.reset();
        return sealed;
    }
    core->step(incoming->head);
    pump();
    if (!installing && restores_state(incoming->head)) restore_state();
    if (!installing) incoming.reset();  // not needed after all
    return {};
}

void Replica::Impl::on_snapshot_aborted(raft::NodeId from) {
    if (incoming && incoming->head.from == from && !installing) incoming.reset();
}

bool Replica::Impl::restores_state(const raft::Message& head) const {
    return core->lacks_state() && head.from == core->leader() &&
           head.index <= core->log().commit() && core->log().matches({head.index, head.log_term});
}

// The log stays. It must be durable first, or a crash could leave one that contradicts the state.
void Replica::Impl::restore_state() {
    installing = true;
    wal->append(std::nullopt, {}, raft::Index(0), [this] {
        if (stopping) return;
        const Position position{incoming->head.index, incoming->head.log_term};
        replace_state(position);
        core->state_restored(position.index);
        installing = false;
        ++counters.states_restored;
        LOG_INFO("replica", "repair complete: this member has a database again");
        serve_reads();
        pump();
    });
}

// The log says first what is about to happen; then the state machine is replaced; then the log
// begins anew. Wherever a crash comes between, the next start finishes or forgets it.
void Replica::Impl::install(raft::Effects effects) {
    CHECK(incoming && incoming->head.index == effects.install->position.index);
    installing = true;
    if (effects.hard_state) wal->append(effects.hard_state, {}, raft::Index(0), nullptr);
    effects.hard_state.reset();
    const Position position = effects.install->position;
    const raft::Config config = effects.install->config;
    auto shared = std::make_shared<raft::Effects>(std::move(effects));
    wal->write_intent(position, config, [this, shared] { installed(std::move(*shared)); });
}

void Replica::Impl::replace_state(Position position) {
    const base::Status status = incoming->writer->finish();
    CHECK(status.has_value(), "cannot install a complete snapshot: {}",
          status ? "" : status.error().to_string());
    incoming.reset();
    CHECK(machine.applied() == position);
    ++counters.snapshots_installed;
    LOG_INFO("replica", "installed a snapshot at index {}", position.index);
    // Whether what we had sent is part of it cannot be told.
    for (auto& done : proposals.take_sent())
        done(errors::timeout_leader_failed());
    for (auto& done : take_changes([](const PendingChange& c) { return !c.waiting; }))
        done(errors::timeout_leader_failed());
    applied_term = std::max(applied_term, position.term);
}

void Replica::Impl::installed(raft::Effects effects) {
    if (stopping) return;
    if (aside) {
        auto shared = std::make_shared<raft::Effects>(std::move(effects));
        ++counters.installs_waited;
        after_aside = [this, shared] { installed(std::move(*shared)); };
        return;
    }
    to_apply.clear();
    core->hold_committed(false);
    const Position position = effects.install->position;
    replace_state(position);
    wal->reset(position, effects.install->config, nullptr);
    effects.install.reset();
    installing = false;
    wal->append(std::nullopt, effects.entries, core->log().commit(),
                [this, ticket = effects.ticket] { written(ticket); });
    apply(std::move(effects.committed));
    serve_reads();
    pump();
}

// ------------------------------------------------------------------ compaction

void Replica::Impl::look_for_space() {
    const bool enough = machine.has_space(env.disk->room());
    if (enough != scarce) return;
    scarce = !enough;
    const base::Status state =
        enough ? base::Status()
               : base::Error(base::Code::kResourceExhausted,
                             "the disk is nearly full; only requests that free space are accepted");
    for (const auto& f : storage_observers)
        f(state);
}

void Replica::Impl::maybe_compact() {
    if (syncing || installing || wal->bytes() <= log_limit()) return;
    // Only for something: a sync makes a table of the little that may have come since the last one.
    if (!wal->can_compact(compaction_limit(machine.applied().index), core->log())) return;
    syncing = true;
    machine.sync([this, weak = std::weak_ptr<bool>(alive)](base::Result<Position> durable) {
        if (weak.expired()) return;
        syncing = false;
        if (stopping || installing) return;
        if (!durable) return;  // there is no room for it now
        const raft::Index limit = compaction_limit(durable->index);
        if (!wal->can_compact(limit, core->log())) return;
        core->compact(wal->compact(limit, core->log()));
        ++counters.compactions;
    });
}

raft::Index Replica::Impl::compaction_limit(raft::Index durable) const {
    raft::Index limit = std::min(durable, core->log().stable());
    limit = std::min(limit, core->emitted());
    // Members that are a little behind catch up from the log, unless it has grown far too long.
    const bool far_too_long = wal->bytes() > 2 * log_limit();
    if (!far_too_long) {
        const std::uint64_t keep = std::min(options.keep_entries, limit.value());
        limit = std::min(limit, std::max(limit - keep, wal->before_last(log_limit() / 2)));
    }
    // What is kept for others must not fill the leader's disk.
    if (wal->bytes() < env.disk->room()) {
        for (const auto& [to, stream] : streams)
            limit = std::min(limit, stream.position.index);
        // A member that follows gets no snapshot while the log is less: that of a large database
        // takes so long that another would be needed after it, and so on.
        if (core->is_leader() && wal->bytes() < machine.snapshot_bytes())
            for (const auto& [id, progress] : core->progress())
                if (id != options.id && progress.alive() &&
                    progress.has() >= core->log().base().index)
                    limit = std::min(limit, progress.has());
    }
    return limit;
}

}  // namespace kvstore
