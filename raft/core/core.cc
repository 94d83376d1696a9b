#include "raft/core/core.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/planted.h"

namespace raft {
namespace {
// Far beyond any real log; keeps arithmetic on positions from a peer from wrapping.
constexpr std::uint64_t kMaxPosition = std::uint64_t{1} << 62U;
}  // namespace

Core::Core(CoreOptions options, Recovered recovered, EntrySource& source)
    : options_(options),
      random_(options.seed),
      timeouts_(options.election_ticks),
      log_(std::move(recovered.log), source),
      hard_(recovered.hard),
      repair_(recovered.damaged_in),
      written_hard_(recovered.hard),
      emitted_(recovered.applied),
      applied_(recovered.applied) {
    CHECK(options_.id != kNobody);
    CHECK(options_.heartbeat_ticks > 0 && options_.election_ticks > options_.heartbeat_ticks);
    CHECK(recovered.applied <= log_.last_index());
    log_.commit_to(std::max(std::min(recovered.commit, log_.last_index()), recovered.applied));
    if (hard_.term < log_.last_term()) set_vote(log_.last_term(), kNobody);
    recover_origin(recovered.origin);
    CHECK(!leases() || options_.promise_ms >= options_.lease_ms);
    if (base::planted(base::PlantedBug::kPromiseForgotten)) hard_.promise_ms = 0;
    if (leases()) hard_.promise_ms = std::max(hard_.promise_ms, options_.promise_ms);
    const bool is_alone = config().voters() == 1 && config().is_voter(options_.id);
    // A leader that is removing itself relies on the promise until that is committed.
    const bool owes_nobody = is_alone && log_.config_index() <= log_.commit();
    if (hard_.promise_ms == 0 || hard_.term <= Term(1) || owes_nobody) promises_.inherit_none();
    told_ = {role_, leader_, hard_.term};
    // The first wait is short: at the start of a cluster nobody leads, and in a running one the
    // pre-vote keeps this from disturbing anyone.
    reset_election_timer(1, options_.election_ticks);
    if (is_alone) election_timeout_ = 1;
}

// ------------------------------------------------------------------ sending

Message Core::make(MessageType type, NodeId to) const {
    Message m;
    m.type = type;
    m.from = options_.id;
    m.to = to;
    m.term = hard_.term;
    const Peer* peer = config().find(to);
    m.has_run = peer != nullptr && peer->started;
    m.origin = origin_;
    m.committed = log_.committed();
    m.committed_from = log_.first_of_term(log_.commit());
    m.heard = heard();
    m.rival = others_commits_.is_rival(to);
    if (repairing()) m.repair = repair_name();
    return m;
}

void Core::send(Message m) {
    messages_.push_back(std::move(m));
}

void Core::send_after_write(Message m) {
    held_.push_back(std::move(m));
}

// ------------------------------------------------------------------ inputs

void Core::set_vote(Term term, NodeId vote) {
    hard_.term = term;
    hard_.vote = vote;
}

void Core::tick() {
    ++now_;
    others_commits_.tick();
    if (role_ == Role::kLeader) {
        tick_leader();
    } else {
        tick_follower();
    }
}

std::uint32_t Core::idle_ticks() const {
    if (is_leader() && lead_.progress.size() == 1) return UINT32_MAX;
    if (is_leader()) return options_.heartbeat_ticks - lead_.heartbeat_elapsed;
    // Half, so that a process that was paused reads its messages before it gives up on the leader.
    return std::max(1U, (election_timeout_ - std::min(election_elapsed_, election_timeout_)) / 2);
}

bool Core::is_malformed(const Message& m) const {
    if (m.from == kNobody || m.from == options_.id || m.to != options_.id) return true;
    if (m.term == Term(0) && m.type != MessageType::kPreVoteResponse) return true;
    if (m.index.value() > kMaxPosition || m.commit.value() > kMaxPosition ||
        m.term.value() > kMaxPosition || m.committed.term > m.term || m.lease_ms > kMaxPosition)
        return true;
    if (m.type != MessageType::kAppend) return !m.entries.empty();
    Position previous{m.index, m.log_term};
    for (const Entry& e : m.entries) {
        if (e.index != previous.index + 1 || e.term < previous.term || e.term > m.term) return true;
        if (e.type == EntryType::kConfig && !decode_config_entry(e.data())) return true;
        previous = {e.index, e.term};
    }
    return false;
}

void Core::step(Message m) {
    if (is_malformed(m)) return malformed();
    if (drops_as_foreign(m) || !compare_commits(m)) return;
    check_own_data(m);
    if (!handle_terms(m)) return;
    step_current_term(m);
    follow_repair(m);
}

void Core::step_current_term(Message& m) {
    switch (m.type) {
        case MessageType::kPreVote:
        case MessageType::kVote:
            return handle_vote_request(m);
        case MessageType::kPreVoteResponse:
        case MessageType::kVoteResponse:
            return handle_vote_response(m);
        case MessageType::kAppend:
            return handle_append(m);
        case MessageType::kAppendResponse:
            return handle_append_response(m);
        case MessageType::kHeartbeat:
            return handle_heartbeat(m);
        case MessageType::kHeartbeatResponse:
            return handle_heartbeat_response(m);
        case MessageType::kCommit:
            return handle_commit(m);
        case MessageType::kPropose:
            return handle_propose(m);
        case MessageType::kProposeConfig:
            return handle_propose_config(m);
        case MessageType::kReject:
            return handle_reject(m);
        case MessageType::kReadIndex:
            return handle_read_index(m);
        case MessageType::kReadIndexResponse:
            if (m.from == leader_ && m.context != kChallenge)
                ready_reads_.push_back({m.context, m.index});
            return;
        case MessageType::kTransfer:
            return handle_transfer(m);
        case MessageType::kTimeoutNow:
            return handle_timeout_now(m);
        case MessageType::kSnapshot:
            return handle_snapshot(m);
        case MessageType::kCall:
        case MessageType::kCallResponse:
            break;
    }
    malformed();
}

void Core::append_own(EntryType type, Payload payload) {
    Entry e{hard_.term, log_.last_index() + 1, type, std::move(payload)};
    lead_.uncommitted.emplace_back(e.index, e.cost());
    lead_.uncommitted_bytes += e.cost();
    entries_.push_back(e);
    log_.append({std::move(e)});
}

void Core::storage_done(std::uint64_t ticket) {
    while (!writes_.empty() && writes_.front().ticket <= ticket) {
        PendingWrite write = std::move(writes_.front());
        writes_.pop_front();
        timeouts_.note_write(now_ - write.started_at);
        lead_.disk_elapsed = 0;
        for (Message& m : write.messages)
            messages_.push_back(std::move(m));
        if (write.has_entries) entries_written(write);
        if (write.hard == hard_ && leader_ == kNobody && hard_.vote != kNobody && !votes_)
            awaits_leader_until_ = now_ + timeouts_.silence() / 2;
        const bool own_vote = write.hard && write.hard->vote == options_.id &&
                              write.hard->term == hard_.term && votes_;
        if (own_vote) {
            (*votes_)[options_.id] = true;
            count_votes();
        }
    }
    if (lacks_state()) log_.evict(applied_, options_.cache_bytes);
    if (role_ == Role::kLeader) {
        const auto self = lead_.progress.find(options_.id);
        if (self != lead_.progress.end() && log_.stable() > self->second.match) {
            self->second.match = log_.stable();
            if (maybe_commit()) committed_more();
        }
    }
    maybe_repaired();
}

// Entries that were replaced and then came again look as if they were on disk, while what replaced
// them is still to be written there: as far as later writes go back, nothing is durable yet.
void Core::entries_written(const PendingWrite& write) {
    Index end = write.last.index;
    for (const PendingWrite& later : writes_)
        if (later.has_entries) end = std::min(end, later.first - 1);
    if (!entries_.empty()) end = std::min(end, entries_.front().index - 1);
    if (end == write.last.index) return log_.stable_to(write.last);
    if (const auto term = log_.term(end)) log_.stable_to({end, *term});
}

void Core::applied(Index index) {
    CHECK(index <= emitted_ && index >= applied_);
    applied_ = index;
    // The cache serves followers, and a backlog of entries to apply.
    const bool is_needed = config().peers.size() > 1 || applied_ < log_.commit();
    log_.evict(applied_, options_.cache_bytes / (is_needed ? 1 : 8));
}

void Core::compact(Index index) {
    CHECK(index <= applied_, "compacting {} past the applied {}", index, applied_);
    log_.compact(std::min(index, log_.stable()));
}

// ------------------------------------------------------------------ outputs

// What is committed may be applied before it is durable here (the others have it), but only where
// the unwritten part is a plain continuation of a durable log: a leader after the first entry of
// its term, and up to the next unwritten membership. Everywhere else a crash could leave a log that
// contradicts the state.
Index Core::apply_limit() const {
    if (hold_committed_ || lacks_state()) return emitted_;
    const Index durable = std::min(log_.commit(), log_.stable());
    if (role_ != Role::kLeader || log_.stable() < lead_.term_start) return durable;
    Index limit = log_.commit();
    if (const auto config = log_.next_config_after(log_.stable()))
        limit = std::min(limit, *config - 1);
    return std::max(limit, durable);
}

bool Core::is_writing_vote() const {
    return hard_ != written_hard_ ||
           std::ranges::any_of(writes_, [](const PendingWrite& w) { return w.hard.has_value(); });
}

bool Core::has_effects() const {
    return !messages_.empty() || !held_.empty() || !entries_.empty() || install_ ||
           hard_ != written_hard_ || !ready_reads_.empty() || !rejected_.empty() ||
           !snapshots_.empty() || config_changed_ || emitted_ < apply_limit() ||
           repair_.has_news() || diverged_ || told_ != Effects::Status{role_, leader_, hard_.term};
}

Effects Core::take() {
    Effects out;
    const Effects::Status status{role_, leader_, hard_.term};
    if (status != told_) out.status = told_ = status;
    out.config_changed = std::exchange(config_changed_, false);
    out.damaged_in = repair_.take_beginning();
    out.repaired = repair_.take_end();
    out.diverged = std::exchange(diverged_, false);
    if (std::exchange(stored_origin_, origin_) != origin_) out.origin = origin_;
    out.reads = std::exchange(ready_reads_, {});
    out.rejected = std::exchange(rejected_, {});
    out.snapshots = std::exchange(snapshots_, {});

    // Nothing may be said in a term that a crash could make us forget, except a request for votes:
    // see request_votes().
    std::vector<Message> after = std::exchange(held_, {});
    if (!is_writing_vote() || base::planted(base::PlantedBug::kVoteNotSynced)) {
        out.messages = std::exchange(messages_, {});
    } else {
        for (Message& m : std::exchange(messages_, {}))
            (m.type == MessageType::kVote ? out.messages : after).push_back(std::move(m));
    }

    if (hard_ != written_hard_ || !entries_.empty() || install_) {
        PendingWrite write;
        write.ticket = out.ticket = ++last_ticket_;
        write.started_at = now_;
        if (hard_ != written_hard_) out.hard_state = write.hard = written_hard_ = hard_;
        out.install = std::exchange(install_, std::nullopt);
        write.install = out.install.has_value();
        out.entries = std::exchange(entries_, {});
        if (!out.entries.empty()) {
            write.has_entries = true;
            write.first = out.entries.front().index;
            write.last = {out.entries.back().index, out.entries.back().term};
        }
        writes_.push_back(std::move(write));
    }
    auto& destination = writes_.empty() ? out.messages : writes_.back().messages;
    destination.insert(destination.end(), std::make_move_iterator(after.begin()),
                       std::make_move_iterator(after.end()));

    const Index limit = apply_limit();
    if (emitted_ < limit) {
        out.committed = log_.slice(emitted_ + 1, limit, options_.max_apply_bytes);
        CHECK(!out.committed.empty(), "committed entry {} cannot be read back", emitted_ + 1);
        emitted_ = out.committed.back().index;
        if (emitted_ > log_.stable()) ++counters_.early_commits;
    }
    return out;
}

}  // namespace raft
