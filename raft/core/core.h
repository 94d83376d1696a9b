#pragma once
// Core: one member of a Raft group as a pure, single-threaded state machine. Inputs are calls;
// what has to be done about them is collected and taken as Effects, which the driver carries out.
// No clock (time is tick()), no threads, no I/O (but reads of old entries through EntrySource),
// randomness from a seed: the same inputs give the same effects, byte for byte.
//
// Durability is asynchronous. Effects that must be written carry a ticket; the driver writes them
// in the order of the tickets and calls storage_done() for each once it is on disk. The core itself
// keeps back the messages that may only leave after that (acknowledgements, votes) and counts its
// own disk for a commit only then. No other message waits for the disk, so that followers write
// while the leader does.
//
// Messages from peers are never trusted: what makes no sense is dropped and counted.
//
// Source: Ongaro, "Consensus: Bridging Theory and Practice" (2014): §3 (Raft), §4 (membership, in
// force from the append on, single steps and joint), §6.4 (reads), §9.6 (pre-vote), §10.2 (parallel
// disk write). docs/internals/raft-extensions.md has the rules that go beyond it.

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "base/random.h"
#include "raft/core/commits.h"
#include "raft/core/config.h"
#include "raft/core/lease.h"
#include "raft/core/log.h"
#include "raft/core/message.h"
#include "raft/core/progress.h"
#include "raft/core/repair.h"
#include "raft/core/timeouts.h"
#include "raft/core/types.h"

namespace raft {

struct HardState {
    Term term;
    NodeId vote;
    // The longest promise for lease reads that this member may have given.
    std::uint64_t promise_ms = 0;
    friend bool operator==(const HardState&, const HardState&) = default;
};

struct CoreOptions {
    NodeId id;
    std::uint32_t heartbeat_ticks = 5;
    std::uint32_t election_ticks = 25;     // at least this long without a leader; up to twice
    std::uint32_t disk_stall_ticks = 500;  // a leader whose disk is silent for so long steps down
    std::size_t max_message_bytes = 1U << 20U;
    std::size_t max_inflight_messages = 256;
    std::size_t max_inflight_bytes = 16U << 20U;
    std::size_t max_uncommitted_bytes = 256U << 20U;
    std::size_t max_apply_bytes = 4U << 20U;  // committed entries in one Effects
    std::size_t cache_bytes = 8U << 20U;      // entries kept in memory for slow followers
    std::size_t max_pending_reads = 100000;
    std::uint64_t seed = 1;
    // Among voters that have all that is committed, the one with the highest gets the leadership.
    Priority priority = 0;
    // Lease reads (raft/core/lease.cc); 0: none. How long after sending a heartbeat the leader may
    // rely on this member's response, and how long after a heartbeat this member helps nobody to
    // depose the leader. By the clocks of both, so the first is to be shorter by what the clocks
    // may differ. Members need not agree on them.
    std::uint64_t lease_ms = 0;
    std::uint64_t promise_ms = 0;
    // A fresh random number at each start. It names this member's terms and repairs, and the log's
    // origin should this member be its first leader. With 0, a rolled-back disk is not tolerated.
    Origin origin;
};

struct Recovered {
    HardState hard;
    RecoveredLog log;
    Index commit;   // known to be committed; at least log.base
    Index applied;  // the state machine's; up to the log's end. See Core::lacks_state()
    // The log lost entries that this member may have acknowledged in terms up to this one: see
    // Core::repairing().
    std::optional<Term> damaged_in = std::nullopt;
    Origin origin = Origin();  // the last Effects::origin
};

struct Effects {
    struct Install {
        Position position;
        Config config;
    };
    struct Status {  // as of now
        Role role;
        NodeId leader;
        Term term;
        friend bool operator==(const Status&, const Status&) = default;
    };
    struct Read {
        std::uint64_t context;
        Index index;  // serve the read when this is applied
    };
    struct Rejected {
        std::uint64_t context;
        MessageType type;  // of the request
        Reject reason;
    };

    std::vector<Message> messages;  // send now

    // To be written, in this order, under `ticket` (0: nothing to write).
    std::uint64_t ticket = 0;
    std::optional<HardState> hard_state;
    std::optional<Install> install;  // replace state machine and log by the snapshot received
    std::vector<Entry> entries;      // replace the log from the first one's index on

    std::vector<Entry> committed;  // apply, in order
    std::vector<Read> reads;
    std::vector<Rejected> rejected;
    std::vector<NodeId> snapshots;  // stream a snapshot to these, then snapshot_finished()
    std::optional<Status> status;   // changed
    bool config_changed = false;    // see Core::config()
    // repairing() begins, for damage in this term. To be noted for the next start, durably, before
    // anything else is written.
    std::optional<Term> damaged_in;
    bool repaired = false;  // repairing() is over
    // origin() changed. To be stored for the next start, no later than the rest is written.
    std::optional<Origin> origin;
    // A leader has proven that this member's committed entries are not the cluster's. The member
    // cannot follow it until its log and state have been discarded.
    bool diverged = false;
};

// Events worth counting; the names are those of the metrics.
struct Counters {
    std::uint64_t campaigns = 0;
    std::uint64_t elections_won = 0;
    std::uint64_t malformed = 0;        // peer messages that made no sense
    std::uint64_t append_rejected = 0;  // log repair steps
    std::uint64_t truncations = 0;
    std::uint64_t quorum_lost = 0;
    std::uint64_t disk_stalls = 0;
    std::uint64_t snapshots_wanted = 0;
    std::uint64_t snapshots_installed = 0;
    std::uint64_t transfers = 0;
    std::uint64_t reads = 0;
    std::uint64_t lease_reads = 0;  // of these, answered under the lease
    std::uint64_t priority_transfers = 0;
    std::uint64_t space_transfers = 0;
    std::uint64_t repairs = 0;        // damage made good by the others
    std::uint64_t early_commits = 0;  // committed by others before the own disk had it
    std::uint64_t foreign = 0;        // messages dropped for their origin
    std::uint64_t rival = 0;          // messages from members that have committed other entries
};

// The network may repeat a message; a repeated request must not be taken twice.
class SeenRequests {
  public:
    // False: seen before.
    bool add(std::uint64_t context);

  private:
    std::set<std::uint64_t> set_;
    std::deque<std::uint64_t> order_;
};

class Core {
  public:
    // `source` outlives the core.
    Core(CoreOptions options, Recovered recovered, EntrySource& source);
    Core& operator=(const Core&) = delete;

    // --- inputs
    // With lease reads or a HardState::promise_ms, before each other input: what a clock shows that
    // also runs while the process or the machine sleeps. Earlier values than before are ignored.
    void set_clock(std::uint64_t ms);
    void tick();
    // The longest round trip to another voter, as the transport measures it.
    void set_round_trip(std::uint64_t ticks) { timeouts_.note_round_trip(ticks); }
    void step(Message message);
    // The write with this ticket, and all before it, are durable.
    void storage_done(std::uint64_t ticket);
    // Everything up to `index` is applied.
    void applied(Index index);
    // While true, effects have no committed entries: the driver is still applying earlier ones.
    void hold_committed(bool hold) { hold_committed_ = hold; }
    // While true, this member's disk is full or nearly so (raft/core/space.cc).
    void set_low_space(bool low) { low_space_ = low; }
    // A batch of proposals. On a follower it is forwarded, together with the current term: only the
    // leader of that term may append it. So once an entry of a later term is applied and the batch
    // was not, it never will be, and may be proposed again. `context` names it in Rejected.
    // Anything but kNone: not taken, and not forwarded.
    Reject propose(Payload payload, std::uint64_t context);
    // Likewise. `context` is another one each time that the change is proposed.
    Reject propose_config(const ChangeRequest& request, std::uint64_t context);
    // Answered by a Read with the same context; not at all when the leader changes or messages are
    // lost, so ask again after a while. kNotLeader: no leader is known.
    Reject read_index(std::uint64_t context);
    // kNobody: to the most up-to-date voter, if possible one that has space.
    Reject transfer(NodeId target);
    // Messages to `peer` were lost, or its connection is gone.
    void unreachable(NodeId peer);
    // The stream asked for by Effects::snapshots ended.
    void snapshot_finished(NodeId peer, Position position, bool ok);
    // Ends lacks_state(): the state machine holds a snapshot at `index`, which is committed and
    // durable in this log.
    void state_restored(Index index);
    // Ends is_deferring(), and sends what has waited. The next tick does so too.
    void end_deferral();
    // Drops the log up to `index`, which is applied and durable.
    void compact(Index index);

    // --- outputs
    bool has_effects() const;
    Effects take();
    // Until the next input, the driver may collect this many ticks and deliver them together. At
    // least 1.
    std::uint32_t idle_ticks() const;

    // Since a proposal, the leader sends only what a client waits for (raft/core/deferral.cc). The
    // driver calls end_deferral() a few milliseconds later. Unless has_deferred(), that may wait
    // for the next input.
    bool is_deferring() const { return lead_.is_deferring; }
    bool has_deferred() const;

    // --- state, for the driver and for tests
    NodeId id() const { return options_.id; }
    Role role() const { return role_; }
    NodeId leader() const { return leader_; }
    Term term() const { return hard_.term; }
    HardState hard_state() const { return hard_; }
    const Log& log() const { return log_; }
    const Config& config() const { return log_.config(); }
    bool is_leader() const { return role_ == Role::kLeader; }
    NodeId transferee() const { return lead_.transferee; }
    // The member has lost entries or votes, and counts in no quorum until the others have repaired
    // it (raft/core/repair.cc).
    bool repairing() const { return repair_.damaged_in().has_value(); }
    // A log that ends at `last` lacks an entry that some member has called committed since this
    // one started. It gets no vote here. It could win only with the help of a rolled-back disk.
    bool lacks_commits(Position last) const;
    // The state machine ends before the log begins. The log is intact, so the member votes and
    // acknowledges entries, but it applies none until it has a snapshot (raft/core/state.cc).
    bool lacks_state() const { return applied_ < log_.base().index; }
    // A member that starts without its data may found the cluster again, and write other entries
    // with the same indexes and terms. So the first leader of a log puts a random origin into entry
    // 2, every message carries it, and beyond entry 1 logs of different origins never match. Once
    // that entry is committed here, leaders and candidates of another origin are ignored.
    Origin origin() const { return origin_; }
    // This member is low on space, and a leader has recently seen a quorum that is not.
    bool dispensable() const { return low_space_ && now_ < dispensable_until_; }
    // Whether the sender's log began elsewhere, so that it is no member of this cluster.
    bool has_other_origin(const Message& m) const;
    // An empty message with this member's term and origin.
    Message make(MessageType type, NodeId to) const;
    // The leader's first entry of its own term.
    Index term_start() const { return lead_.term_start; }
    const Timeouts& timeouts() const { return timeouts_; }
    const Counters& counters() const { return counters_; }
    const std::map<NodeId, Progress>& progress() const { return lead_.progress; }
    // Up to here effects have told the driver to apply.
    Index emitted() const { return emitted_; }

  private:
    friend class Inspector;  // of the model check, test/model
    Core(const Core&) = default;

    // The context of the read with which a member has a rival prove that it leads a quorum.
    static constexpr std::uint64_t kChallenge = ~std::uint64_t{0};

    struct PendingWrite {
        std::uint64_t ticket = 0;
        Index first;    // of the entries in it
        Position last;  // likewise
        bool has_entries = false;
        bool install = false;
        std::optional<HardState> hard;
        std::uint64_t started_at = 0;  // ticks
        std::vector<Message> messages;
    };
    struct PendingRead {
        NodeId from;
        std::uint64_t context = 0;
        Index index;
        std::uint64_t sequence = 0;
    };

    // What only a leader has, for one term: it begins and ends as a whole.
    struct Leadership {
        std::map<NodeId, Progress> progress;
        Index term_start;
        std::uint32_t heartbeat_elapsed = 0;
        std::uint32_t quorum_elapsed = 0;
        std::uint32_t disk_elapsed = 0;  // since a write ended, while others commit without it
        std::deque<std::pair<Index, std::size_t>> uncommitted;  // own entries and their cost
        std::size_t uncommitted_bytes = 0;
        std::map<NodeId, SeenRequests> seen;

        bool is_deferring = false;
        Index race;  // was sent to all members at once; its commit sets Progress::is_prompt

        std::deque<PendingRead> early_reads;  // before the first commit of the term
        std::deque<PendingRead> reads;        // ascending sequence
        std::uint64_t read_sequence = 0;
        bool read_round_wanted = false;
        LeaderLease lease;

        NodeId transferee;
        std::uint32_t transfer_elapsed = 0;
        NodeId preferred;  // to lead instead, and since when
        std::uint64_t preferred_since = 0;
        Index commit_before;               // at the last look
        std::uint64_t next_hand_over = 0;  // for lack of space: not before this tick
    };

    // core.cc
    void send(Message m);
    void send_after_write(Message m);
    bool is_malformed(const Message& m) const;
    void step_current_term(Message& m);
    void malformed() { ++counters_.malformed; }
    void set_vote(Term term, NodeId vote);
    bool is_writing_vote() const;
    void entries_written(const PendingWrite& write);
    Index apply_limit() const;
    void append_own(EntryType type, Payload payload);

    // election.cc
    void tick_follower();
    void reset_election_timer(std::uint32_t low, std::uint32_t high);
    void retry_election(std::uint32_t low_heartbeats, std::uint32_t high_heartbeats);
    void become_follower(Term term, NodeId leader);
    void follow(NodeId leader);
    Term next_term() const;
    bool is_same_round(Term term) const;
    bool rejects_in_same_round(const Message& m);
    bool may_campaign() const;
    void campaign(bool pre_vote, bool force);
    void become_candidate(bool force);
    void become_leader();
    bool handle_terms(Message& m);
    void handle_vote_request(const Message& m);
    bool yields_to(const Message& m);
    void handle_vote_response(const Message& m);
    void handle_timeout_now(const Message& m);
    void count_votes();
    void count_pre_votes();
    bool heard_from_leader() const;
    void request_votes(MessageType type, Term term, bool force);

    // replication.cc
    void tick_leader();
    void check_quorum();
    void check_disk();
    void send_append(NodeId to, Progress& p, bool even_if_empty);
    bool send_one_append(NodeId to, Progress& p, bool even_if_empty);
    void send_snapshot(NodeId to, Progress& p);
    void broadcast_heartbeat();
    Message commit_message(MessageType type, NodeId to, Progress& p);
    void tell_commit(NodeId to, Progress& p);
    bool maybe_commit();
    void committed_more();
    void handle_append(Message& m);
    void handle_append_response(const Message& m);
    void handle_append_reject(NodeId from, Progress& p, const Message& m);
    void handle_heartbeat(const Message& m);
    void handle_heartbeat_response(const Message& m);
    void handle_commit(const Message& m);
    void handle_snapshot(const Message& m);
    // The largest value that a quorum has reached.
    template <class F>
    auto quorum_value(F f) const {
        return config().quorum_value([&](NodeId id) {
            const Progress& p = lead_.progress.at(id);
            return counts(p) ? f(id, p) : decltype(f(id, p))();
        });
    }

    // deferral.cc
    void broadcast_append();
    void replicate_for(NodeId proposer);
    void note_reader(NodeId id);
    void note_commit(Index index);
    // The member gets the entries up to `index` without delay, and then their commit.
    void hurry(NodeId to, Progress& p, Index index);
    void send_due(NodeId to, Progress& p);
    void tell_awaited(NodeId to, Progress& p);

    // read.cc
    void handle_read_index(const Message& m);
    Reject take_read(NodeId from, std::uint64_t context);
    void add_read(PendingRead read);
    void answer_read(NodeId from, std::uint64_t context, Index index);
    void release_reads();
    void reads_may_start();

    // lease.cc
    bool leases() const { return options_.lease_ms > 0; }
    bool holds_lease() const;
    void promise(Message* heartbeat_response);
    void note_promise(Progress& p, const Message& m);
    void renew_lease();

    // commits.cc
    Position heard() const;
    bool counts(const Message& response) const;
    // False: the message is from a rival, and is dealt with.
    bool compare_commits(const Message& m);
    void answer_rival(const Message& m);

    // repair.cc
    std::uint64_t repair_name() const;
    bool proves_loss(const Message& m) const;
    void check_own_data(const Message& m);
    void note_repair(Progress& p, const Message& m);
    bool counts(const Progress& p) const;
    void follow_repair(const Message& m);
    void maybe_repaired();

    // origin.cc
    void recover_origin(Origin stored);
    void note_origin(const std::vector<Entry>& appended);
    // From a leader whose log this member continues at m.index, unless it knows better.
    void adopt_origin(const Message& m);
    void append_first_of_term();
    bool has_committed_origin() const;
    // Whether this log has the same entry at `position` as the log of m's sender.
    bool matches(Position position, const Message& m) const;
    bool drops_as_foreign(const Message& m);

    // priority.cc
    void begin_priority();
    void check_priority();
    NodeId preferred_leader() const;

    // space.cc
    bool quorum_has_space() const;
    void note_dispensable();
    void check_space();

    // state.cc
    void supply_state(NodeId to, Progress& p);

    // membership.cc
    Reject take_proposal(NodeId from, Payload payload);
    void handle_propose(const Message& m);
    void handle_propose_config(const Message& m);
    void handle_reject(const Message& m);
    void handle_transfer(const Message& m);
    Reject change_config(const ChangeRequest& request);
    Reject may_change(const std::vector<ConfigChange>& changes, const Config& after) const;
    bool is_alive(NodeId id) const;
    void promote_joining();
    RequestId joint_request() const;
    void finish_joint();
    void config_in_force();
    void config_committed();
    Reject start_transfer(NodeId target);
    void reply_reject(const Message& m, Reject reason);
    NodeId best_successor() const;

    CoreOptions options_;
    base::Random random_;
    Timeouts timeouts_;
    Log log_;
    HardState hard_;
    Role role_ = Role::kFollower;
    NodeId leader_;
    Counters counters_;
    std::uint64_t now_ = 0;  // ticks
    Promises promises_;
    Repair repair_;
    OthersCommits others_commits_;

    // Elections.
    std::uint32_t election_elapsed_ = 0;
    std::uint32_t election_timeout_ = 0;
    bool leader_lost_ = false;  // its connection broke: its lease no longer counts
    std::uint64_t awaits_leader_until_ = 0;  // a tick, soon after its vote for another was durable
    std::map<NodeId, bool> pre_votes_;
    // For this member in this term. They count until the term has a leader, however late they come.
    std::optional<std::map<NodeId, bool>> votes_;

    Origin origin_;
    Origin stored_origin_;
    bool diverged_ = false;  // just now

    // What outlives a leadership: see priority.cc.
    std::uint64_t patience_ = 0;
    std::uint64_t gave_away_at_ = 0;

    bool low_space_ = false;
    std::uint64_t dispensable_until_ = 0;  // a tick

    Leadership lead_;

    // What take() hands out.
    std::vector<Message> messages_;
    std::vector<Message> held_;  // wait for the write in preparation
    std::vector<Entry> entries_;
    std::optional<Effects::Install> install_;
    std::deque<PendingWrite> writes_;
    std::uint64_t last_ticket_ = 0;
    HardState written_hard_;  // in the last write handed out
    Index emitted_;
    Index applied_;
    bool hold_committed_ = false;
    std::vector<Effects::Read> ready_reads_;
    std::vector<Effects::Rejected> rejected_;
    std::vector<NodeId> snapshots_;
    Effects::Status told_{};
    bool config_changed_ = false;
};

}  // namespace raft
