// The structured bindings name every field, so that this file does not compile until a new field
// has been either described or left out on purpose.

#include "test/model/inspector.h"

#include "base/bytes.h"
#include "raft/transport/wire.h"

namespace raft {
namespace {

// With this seed, a pre-candidate always yields to another. Not yielding is like a lost message.
constexpr std::uint64_t kYieldingSeed = 0;

template <class T>
void add_one(std::string* out, const T& value) {
    if constexpr (std::is_same_v<T, Position>) {
        add_one(out, value.index);
        add_one(out, value.term);
    } else if constexpr (std::is_same_v<T, HardState>) {
        add_one(out, value.term);
        add_one(out, value.vote);
        add_one(out, value.promise_ms);
    } else if constexpr (requires { value.has_value(); }) {
        add_one(out, value.has_value());
        if (value) add_one(out, *value);
    } else if constexpr (requires { value.value(); }) {
        add_one(out, value.value());
    } else if constexpr (requires { value.second; }) {
        add_one(out, value.first);
        add_one(out, value.second);
    } else if constexpr (requires { value.size(); }) {
        add_one(out, value.size());
        for (const auto& element : value)
            add_one(out, element);
    } else {
        base::append_varint(out, static_cast<std::uint64_t>(value));
    }
}

template <class... T>
void add(std::string* out, const T&... values) {
    (add_one(out, values), ...);
}

// While a disk stalls, each heartbeat may add another copy of a response.
std::set<std::string> distinct(const std::vector<Message>& messages) {
    std::set<std::string> out;
    for (const Message& message : messages)
        out.insert(encode_message(message));
    return out;
}

// The search never fills a window, fills a disk, drops a log or measures a latency. To whom a
// leader sends first is like a delay of its messages.
void describe_progress(const Progress& progress, Detail detail, std::string* out) {
    const auto& [match, next, sent_commit, due, awaited, is_prompt, reads_until, state, probe_sent,
                 active, was_active, leaving, repairing, low_space, lacks_state, state_due,
                 receives_state, heard_at, read_ack, lease_until_ms, repair, repair_index, priority,
                 window, append, sampled, sampled_at] = progress;
    add(out, match, leaving, read_ack, lease_until_ms, repair, repair_index);
    if (detail == Detail::kExact) add(out, next, sent_commit, state, probe_sent, active, repairing);
}

}  // namespace

void describe(const std::vector<Entry>& entries, std::string* out) {
    add(out, entries.size());
    for (const Entry& entry : entries) {
        add(out, entry.index, entry.term, entry.type, entry.data().size());
        out->append(entry.data());
    }
}

std::unique_ptr<Core> Inspector::copy(const Core& core) {
    std::unique_ptr<Core> copy(new Core(core));
    copy->random_ = base::Random(kYieldingSeed);
    return copy;
}

void Inspector::describe_leadership(const Core& core, Detail detail, std::string* out) {
    const auto& [progress, term_start, heartbeat_elapsed, quorum_elapsed, disk_elapsed, uncommitted,
                 uncommitted_bytes, seen, is_deferring, race, early_reads, reads, read_sequence,
                 read_round_wanted, lease, transferee, transfer_elapsed, preferred, preferred_since,
                 commit_before, next_hand_over] = core.lead_;
    const auto& [rounds, lease_until_ms, lease_void] = lease;
    add(out, term_start, read_sequence, read_round_wanted, rounds, lease_until_ms, lease_void,
        transferee, is_deferring, progress.size());
    for (const auto& [id, one] : progress) {
        add(out, id);
        describe_progress(one, detail, out);
        if (is_deferring) add(out, one.due, one.awaited);
    }
    for (const auto* queue : {&early_reads, &reads}) {
        add(out, queue->size());
        for (const auto& [from, context, index, sequence] : *queue)
            add(out, from, context, index, sequence);
    }
}

void Inspector::describe(const Core& core, Detail detail, std::string* out) {
    CHECK(!core.has_effects());
    const auto& [options, random, timeouts, log, hard, role, leader, counters, now, promises,
                 repair, others_commits, election_elapsed, election_timeout, leader_lost,
                 awaits_leader_until, pre_votes, votes, origin, stored_origin, diverged, patience,
                 gave_away_at, low_space, dispensable_until, lead, messages, held, entries, install,
                 writes, last_ticket, written_hard, emitted, applied, hold_committed, ready_reads,
                 rejected, snapshots, told, config_changed] = core;
    const auto& [clock_ms, promised_until_ms, inherited_until_ms] = promises;
    const auto& [damaged_in, repaired_at, witness, damaged, repaired] = repair;
    const auto& [committed_elsewhere, rivals, has_challenged] = others_commits;
    add(out, options.id, options.origin, options.lease_ms, options.promise_ms, hard,
        core.is_leader(), clock_ms, std::max(promised_until_ms, clock_ms), damaged_in, origin,
        log.commit(), log.stable(), writes.size());
    add(out, core.heard(), rivals, has_challenged, repaired_at, witness,
        core.repairing() ? core.repair_name() : 0, std::max(inherited_until_ms.value(), clock_ms));
    if (detail == Detail::kExact) add(out, leader);
    if (detail != Detail::kCoarseAtRest) add(out, role, votes);
    if (detail != Detail::kCoarseAtRest && role == Role::kPreCandidate) add(out, pre_votes);
    raft::describe(log.slice(log.first_index(), log.last_index(), SIZE_MAX), out);
    for (const auto& [ticket, first, last, has_entries, installs, written, started_at, waiting] :
         writes)
        add(out, first, last, written, distinct(waiting));
    if (core.is_leader()) describe_leadership(core, detail, out);
}

void Inspector::wait(Core& core) {
    if (core.is_leader()) {
        for (auto& [id, progress] : core.lead_.progress)
            progress.active = false;
        core.check_quorum();
    }
    core.leader_lost_ = true;
    core.awaits_leader_until_ = 0;
    core.random_ = base::Random(kYieldingSeed);
}

void Inspector::fire_timer(Core& core) {
    core.election_elapsed_ = core.election_timeout_;
    core.lead_.heartbeat_elapsed = core.options_.heartbeat_ticks;
    core.lead_.quorum_elapsed = core.lead_.disk_elapsed = 0;
    core.lead_.transferee = kNobody;
    // One challenge is enough, and each one is a new round of heartbeats.
    const bool has_challenged = core.others_commits_.has_challenged_;
    core.tick();
    core.others_commits_.has_challenged_ = has_challenged;
}

}  // namespace raft
