#pragma once
// The inside of a replica. opening.cc: from disk to a running core. replica.cc: the pump that
// carries out the core's effects, the public methods. apply.cc: committed entries, waiters.
// snapshots.cc: streams in and out, compaction. ticks.cc: time. calls.cc: requests to the leader.
// Nothing outside kvstore/replica includes this.

#include <algorithm>
#include <functional>
#include <map>
#include <set>
#include <vector>

#include "kvstore/replica/proposals.h"
#include "kvstore/replica/reads.h"
#include "kvstore/replica/replica.h"
#include "raft/core/core.h"
#include "raft/transport/peers.h"
#include "raft/wal/wal.h"

namespace kvstore {

struct Replica::Impl final : raft::PeerHandler {
    struct PendingChange {
        std::vector<raft::ConfigChange> changes;
        MembersCallback done;
        base::Millis deadline{0};
        std::uint64_t context = 0;  // of the last attempt
        raft::Term term;            // that it was made in
        bool waiting = false;       // not under way: proposed again at each tick
    };
    struct PendingTransfer {
        raft::NodeId from;
        raft::NodeId target;
        DoneCallback done;
        base::Millis deadline{0};
    };
    struct PendingCall {
        raft::NodeId to;
        bool is_repeatable = false;
        base::Millis deadline{0};
        CallCallback done;
    };
    struct Incoming {
        raft::Message head;
        std::unique_ptr<SnapshotWriter> writer;
    };

    Impl(ReplicaOptions o, StateMachine& m, Environment e);
    ~Impl() override;

    // --- opening (opening.cc)
    base::Status open();
    base::Status reconcile(raft::WalRecovered* recovered);
    base::Status rebuild_log(raft::WalRecovered* recovered, const std::string& damage);
    void restart_log(raft::WalRecovered* recovered, raft::Config config);
    void bootstrap(raft::WalRecovered* recovered);
    void ready();

    // --- the pump (replica.cc)
    void pump();
    void carry_out(raft::Effects effects);
    void write(raft::Effects* effects);
    void written(std::uint64_t ticket);
    void tell_time();
    void schedule_flush();
    void flush();
    void flush_proposals();
    void flush_reads();
    void status_changed();
    void announce_role();
    void update_peers();
    base::Millis now() const { return env.clock->now(); }
    // At least one.
    std::uint32_t ticks_of(base::Millis span) const {
        return static_cast<std::uint32_t>(std::max<std::int64_t>(1, span / options.tick));
    }
    void later(base::UniqueFunction<void()> f);

    // --- time (ticks.cc)
    // Delivers the ticks that are due at `time`. Call it before an input, and pump() afterwards.
    void advance(base::Millis time);
    void plan_wake_up();
    void expire(base::Millis time);
    void measure_links();
    void housekeeping();
    base::Millis failover_delay() const { return options.tick * core->timeouts().failover_delay(); }
    base::Millis request_deadline() const {
        return now() + options.request_timeout + failover_delay();
    }

    // --- requests to the leader (calls.cc)
    void serve_call(const raft::Message& request);
    void finish_call(const raft::Message& response);
    void fail_calls(const base::Error& error, const std::function<bool(const PendingCall&)>& chosen);

    // --- requests (replica.cc)
    void propose(std::string payload, bool alone, ProposeCallback done,
                 std::function<bool()> is_abandoned);
    void read_index(ReadCallback done, bool awaits_apply = true);
    void transfer_leadership(raft::NodeId target, DoneCallback done);
    void change_membership(const std::vector<MembershipChange>& list, MembersCallback done);
    void try_change(std::uint64_t sequence);
    void rejected(const raft::Effects::Rejected& r);
    void lost_changes_before(raft::Term term);
    // Takes the chosen ones out; their callers are to be answered.
    std::vector<MembersCallback> take_changes(
        const std::function<bool(const PendingChange&)>& chosen);
    void fail_all(const base::Error& error);

    // --- applying (apply.cc)
    void apply(std::vector<raft::Entry> entries);
    void apply_from(std::size_t first);
    std::size_t apply_batch(std::size_t first);
    void apply_aside(std::size_t i, const Proposals::One& proposal);
    void await_room(std::size_t first);
    void hold();
    bool released();
    std::optional<Proposals::One> long_proposal(const raft::Entry& entry) const;
    void note_term(const raft::Entry& entry);
    void apply_entry(const raft::Entry& entry, std::vector<Proposals::Finished>* finished);
    void apply_config(const raft::Entry& entry);
    void serve_reads();

    // --- snapshots and compaction (snapshots.cc)
    void send_snapshot(raft::NodeId to);
    void stream_snapshot(raft::Message head, std::shared_ptr<SnapshotReader> reader);
    void end_stream(raft::NodeId to, std::uint64_t number, const base::Status& status);
    void install(raft::Effects effects);
    void installed(raft::Effects effects);
    bool restores_state(const raft::Message& head) const;
    void restore_state();
    void replace_state(raft::Position position);
    void look_for_space();
    void maybe_compact();
    // The log is compacted when it is longer.
    std::uint64_t log_limit() const {
        return scarce ? options.compact_log_bytes / 4 : options.compact_log_bytes;
    }
    // What of the log may go once the machine has everything up to `durable` on disk.
    raft::Index compaction_limit(raft::Index durable) const;

    // --- PeerHandler
    void on_message(raft::Message message) override;
    void on_unreachable(raft::NodeId peer) override;
    base::Status on_snapshot_begin(const raft::Message& head) override;
    std::string snapshot_held() override;
    base::Status on_snapshot_chunk(raft::NodeId from, std::string_view chunk) override;
    base::Status on_snapshot_end(raft::NodeId from) override;
    void on_snapshot_aborted(raft::NodeId from) override;

    ReplicaOptions options;
    StateMachine& machine;
    Environment env;
    std::unique_ptr<raft::Wal> wal;
    std::unique_ptr<raft::Core> core;
    std::shared_ptr<bool> alive = std::make_shared<bool>(true);

    Proposals proposals;
    Reads reads;
    std::map<std::uint64_t, PendingChange> changes;
    std::uint64_t last_change;  // sequences and contexts
    std::vector<PendingTransfer> transfers;
    std::map<std::uint64_t, PendingCall> calls;  // by context
    std::map<raft::NodeId, raft::SeenRequests> seen_calls;
    std::function<void(std::string_view, CallCallback)> call_handler;

    ReplicaCounters counters;
    int opening_writes = 1;
    bool started = false;  // what was recovered is durable
    bool stopping = false;
    bool pumping = false;
    bool installing = false;  // a snapshot is taking the place of everything
    bool flush_scheduled = false;
    bool syncing = false;
    std::vector<raft::Entry> to_apply;         // empty while none is being applied
    bool aside = false;                        // one of them is, off the loop, or waits for room
    base::UniqueFunction<void()> after_aside;  // a snapshot waits to be installed
    raft::Term applied_term;
    std::uint64_t ticks = 0;
    base::Millis ticked_at{0};
    base::Millis ticks_at{0};  // the first tick that can change something
    std::optional<base::Millis> defers_until;  // the end of Core::is_deferring()
    std::optional<base::Millis> wakes_at;      // while the timer is set
    raft::NodeId known_leader;
    raft::Term known_term;
    std::pair<bool, raft::Term> announced{false, raft::Term(0)};
    base::Millis peers_update_at{0};
    raft::Index last_at_housekeeping;
    std::vector<raft::PeerAddress> addresses;

    std::optional<Incoming> incoming;
    // A snapshot that is being sent. Another one to the same member takes its place.
    struct Stream {
        raft::Position position;
        std::uint64_t number = 0;
    };
    std::map<raft::NodeId, Stream> streams;
    std::uint64_t last_stream = 0;
    // What decides when and how a member gets a snapshot.
    struct Receiver {
        std::uint32_t cluster_version = 0;  // as it has last said
        int failures = 0;                   // in a row
        base::Millis next_attempt{0};
    };
    std::map<raft::NodeId, Receiver> receivers;

    std::vector<std::function<void(raft::NodeId, raft::Term)>> leader_observers;
    std::vector<std::function<void(bool, raft::Term)>> role_observers;
    std::vector<std::function<void(const std::vector<Member>&)>> member_observers;
    std::vector<std::function<void(base::Status)>> storage_observers;
    std::vector<std::function<void()>> divergence_observers;
    bool diverged = false;
    base::Millis next_peer_warning{0};
    bool storage_full = false;  // the log cannot be written
    bool scarce = false;        // the state machine has no space but for what frees some
};

}  // namespace kvstore
