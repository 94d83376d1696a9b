// Replication: the leader's pipeline, the follower's log, commit (thesis §3.5, §3.6, §10.2).

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/planted.h"
#include "raft/core/core.h"

namespace raft {

// ------------------------------------------------------------------ the leader's time

void Core::tick_leader() {
    end_deferral();
    if (++lead_.quorum_elapsed >= timeouts_.silence()) {
        lead_.quorum_elapsed = 0;
        check_quorum();
        if (role_ != Role::kLeader) return;
    }
    if (const auto to = lead_.progress.find(lead_.transferee);
        to == lead_.progress.end() ||
        ++lead_.transfer_elapsed >= timeouts_.handover(to->second.append))
        lead_.transferee = kNobody;
    check_disk();
    if (role_ != Role::kLeader) return;
    if (++lead_.heartbeat_elapsed >= options_.heartbeat_ticks || lead_.read_round_wanted) {
        lead_.heartbeat_elapsed = 0;
        broadcast_heartbeat();
    }
    // Not with the heartbeats: while reads ask for rounds of them, none is due by the clock.
    if (now_ % options_.heartbeat_ticks == 0) {
        check_space();
        check_priority();
        promote_joining();
    }
}

void Core::check_quorum() {
    // A new term would begin the transfer again, and it would never end.
    for (auto& [id, p] : lead_.progress)
        if ((p.state == Progress::State::kSnapshot || p.receives_state) &&
            now_ - p.heard_at < timeouts_.snapshot_silence())
            p.active = true;
    const bool majority = config().majority([this](NodeId id) {
        return id == options_.id || (lead_.progress.at(id).active && counts(lead_.progress.at(id)));
    });
    for (auto& [id, p] : lead_.progress) {
        p.was_active = p.active;
        p.active = false;
    }
    if (majority) return;
    ++counters_.quorum_lost;
    become_follower(hard_.term, kNobody);
}

// Another leader would do better only if the others commit without this disk.
void Core::check_disk() {
    if (options_.disk_stall_ticks == 0 || log_.commit() <= log_.stable()) return;
    if (++lead_.disk_elapsed < options_.disk_stall_ticks) return;
    ++counters_.disk_stalls;
    // Others need not wait to find out.
    const NodeId successor = best_successor();
    if (successor != kNobody) send(make(MessageType::kTimeoutNow, successor));
    become_follower(hard_.term, kNobody);
}

// ------------------------------------------------------------------ the leader sends

void Core::send_append(NodeId to, Progress& p, bool even_if_empty) {
    while (send_one_append(to, p, even_if_empty) && p.next <= log_.last_index())
        even_if_empty = false;
}

// False: nothing (more) can be sent now.
bool Core::send_one_append(NodeId to, Progress& p, bool even_if_empty) {
    // An empty one is no burden to a member that has not acknowledged a whole window, and if some
    // of that was lost it says so. Likewise for a probe, which may still be on a thin link.
    const bool throttled = p.paused();
    if (p.state == Progress::State::kSnapshot) return false;
    const bool has_entries = p.next <= log_.last_index() && !throttled;
    if (!has_entries && !even_if_empty) return false;
    const auto previous = log_.term(p.next - 1);
    if (!previous) {
        send_snapshot(to, p);
        return false;
    }
    Message m = make(MessageType::kAppend, to);
    m.index = p.next - 1;
    m.log_term = *previous;
    if (has_entries) m.entries = log_.slice(p.next, log_.last_index(), options_.max_message_bytes);
    if (has_entries && m.entries.empty()) {  // storage cannot give them any more
        send_snapshot(to, p);
        return false;
    }
    m.commit = log_.commit();
    const Index last = m.entries.empty() ? m.index : m.entries.back().index;
    p.sent_commit = std::max(p.sent_commit, std::min(m.commit, last));
    if (has_entries && p.sampled <= p.match) {
        p.sampled = last;
        p.sampled_at = now_;
    }
    if (p.state == Progress::State::kProbe) {
        p.probe_sent = true;
    } else if (has_entries) {
        p.next = last + 1;
        p.window.add(last, m.cost());
    }
    send(std::move(m));
    return has_entries;
}

void Core::send_snapshot(NodeId to, Progress& p) {
    if (!p.alive() || lacks_state()) {
        // Nobody has answered: streaming to a dead member would only pin resources.
        p.probe_sent = true;
        return;
    }
    ++counters_.snapshots_wanted;
    p.become_snapshot();
    snapshots_.push_back(to);
}

void Core::snapshot_finished(NodeId peer, Position position, bool ok) {
    const auto it = lead_.progress.find(peer);
    if (it == lead_.progress.end()) return;
    Progress& p = it->second;
    p.receives_state = false;
    p.state_due = now_ + timeouts_.handover();
    if (p.state != Progress::State::kSnapshot) return;
    p.become_probe(ok ? std::max(position.index, p.match) + 1 : p.match + 1);
    // The next heartbeat's answer goes on: by then the snapshot is installed, or the failed stream
    // is not repeated too fast.
    p.probe_sent = true;
}

// A disk that was rolled back may hold other entries than those that it acknowledged, so a commit
// index is sent only with a position that the follower can check.
Message Core::commit_message(MessageType type, NodeId to, Progress& p) {
    Message m = make(type, to);
    m.index = p.match;
    m.log_term = log_.term(p.match).value_or(Term(0));
    const Index known = std::min(p.match, log_.commit());
    if (m.log_term != Term(0)) m.commit = known;
    p.sent_commit = std::max(p.sent_commit, known);
    return m;
}

void Core::broadcast_heartbeat() {
    // Each heartbeat renews the lease, so each is a round of its own.
    if (std::exchange(lead_.read_round_wanted, false) || leases()) ++lead_.read_sequence;
    if (leases()) lead_.lease.note_round(lead_.read_sequence, promises_.now_ms());
    for (auto& [id, p] : lead_.progress) {
        if (id == options_.id) continue;
        Message m = commit_message(MessageType::kHeartbeat, id, p);
        m.context = lead_.read_sequence;
        if (p.repair_index <= log_.commit()) m.repair = p.repair;
        m.low_space = p.low_space.value_or(false) && quorum_has_space();
        send(std::move(m));
    }
}

// Followers should apply soon: their clients wait for it.
void Core::tell_commit(NodeId to, Progress& p) {
    const Index known = std::min(p.match, log_.commit());
    if (known <= p.sent_commit || to == options_.id) return;
    send(commit_message(MessageType::kCommit, to, p));
}

// ------------------------------------------------------------------ commit

// Only an entry of the own term is committed by counting; those before it follow (§3.6.2).
bool Core::maybe_commit() {
    Index index = quorum_value([](NodeId, const Progress& p) { return p.match; });
    if (base::planted(base::PlantedBug::kCommitWithoutQuorum)) index = log_.stable();
    if (base::planted(base::PlantedBug::kLearnerCounts)) {
        std::vector<Index> all;
        for (const auto& [id, p] : lead_.progress)
            all.push_back(p.match);
        std::sort(all.rbegin(), all.rend());
        index = all[config().voters() / 2];
    }
    const bool of_this_term =
        log_.term(index) == hard_.term || base::planted(base::PlantedBug::kCommitOldTerm);
    if (index <= log_.commit() || !of_this_term) return false;
    note_commit(index);
    log_.commit_to(index);
    return true;
}

void Core::committed_more() {
    while (!lead_.uncommitted.empty() && lead_.uncommitted.front().first <= log_.commit()) {
        lead_.uncommitted_bytes -= lead_.uncommitted.front().second;
        lead_.uncommitted.pop_front();
    }
    reads_may_start();
    if (log_.config_index() <= log_.commit()) config_committed();
    if (role_ != Role::kLeader) return;
    for (auto& [id, p] : lead_.progress)
        tell_awaited(id, p);
}

// ------------------------------------------------------------------ the follower

void Core::handle_append(Message& m) {
    if (role_ == Role::kLeader) return malformed();  // two leaders in a term: someone lies
    follow(m.from);
    Message answer = make(MessageType::kAppendResponse, m.from);
    if (m.index < log_.base().index) {
        // All up to the commit index is known to agree.
        answer.index = log_.commit();
        return send_after_write(std::move(answer));
    }
    if (!matches({m.index, m.log_term}, m)) {
        ++counters_.append_rejected;
        answer.reject = true;
        answer.index = m.index;
        answer.hint = log_.conflict_hint(m.index, m.log_term);
        answer.log_term = log_.term(answer.hint).value_or(Term(0));
        return send(std::move(answer));
    }
    adopt_origin(m);
    const Index last = m.index + m.entries.size();
    std::size_t known = 0;
    while (known < m.entries.size() &&
           matches({m.entries[known].index, m.entries[known].term}, m))
        ++known;
    if (known < m.entries.size()) {
        const Index from = m.entries[known].index;
        // It contradicts what is committed, and compare_commits() finds out who is right.
        if (from <= log_.commit()) return;
        m.entries.erase(m.entries.begin(), m.entries.begin() + static_cast<std::ptrdiff_t>(known));
        if (from <= log_.last_index()) ++counters_.truncations;
        while (!entries_.empty() && entries_.back().index >= from)
            entries_.pop_back();
        const Index config_before = log_.config_index();
        log_.append(m.entries);
        note_origin(m.entries);
        if (log_.config_index() != config_before || from <= config_before) config_in_force();
        entries_.insert(entries_.end(), m.entries.begin(), m.entries.end());
    }
    log_.commit_to(std::max(log_.commit(), std::min(m.commit, last)));
    answer.index = last;
    if (base::planted(base::PlantedBug::kAcknowledgeBeforeDurable)) return send(std::move(answer));
    send_after_write(std::move(answer));
}

void Core::handle_heartbeat(const Message& m) {
    if (role_ == Role::kLeader) return malformed();
    follow(m.from);
    handle_commit(m);
    Message answer = make(MessageType::kHeartbeatResponse, m.from);
    answer.context = m.context;
    answer.priority = options_.priority;
    answer.low_space = low_space_;
    answer.lacks_state = lacks_state();
    if (m.low_space) note_dispensable();
    answer.reject = repairing();
    promise(&answer);
    send(std::move(answer));
}

void Core::handle_commit(const Message& m) {
    if (role_ == Role::kLeader) return malformed();
    if (m.type == MessageType::kCommit) follow(m.from);
    if (m.commit <= log_.last_index() && !proves_loss(m)) log_.commit_to(m.commit);
}

void Core::handle_snapshot(const Message& m) {
    if (role_ == Role::kLeader) return malformed();
    follow(m.from);
    auto meta = m.payload ? decode_config_entry(*m.payload) : std::nullopt;
    if (!meta || m.index == Index(0)) return malformed();
    Message answer = make(MessageType::kAppendResponse, m.from);
    const Position position{m.index, m.log_term};
    if (position.index <= log_.commit()) {
        answer.index = log_.commit();
    } else if (matches(position, m)) {
        log_.commit_to(position.index);
        answer.index = position.index;
    } else {
        ++counters_.snapshots_installed;
        if (!has_committed_origin()) origin_ = Origin();
        adopt_origin(m);
        log_.restore(position, meta->config);
        entries_.clear();
        install_ = Effects::Install{position, std::move(meta->config)};
        emitted_ = applied_ = position.index;
        config_in_force();
        answer.index = position.index;
    }
    send_after_write(std::move(answer));
}

// ------------------------------------------------------------------ the leader hears

void Core::handle_append_response(const Message& m) {
    if (role_ != Role::kLeader) return;
    const auto it = lead_.progress.find(m.from);
    if (it == lead_.progress.end() || !counts(m)) return;
    Progress& p = it->second;
    p.active = true;
    p.heard_at = now_;
    note_repair(p, m);
    if (m.reject) return handle_append_reject(m.from, p, m);
    if (m.index > log_.last_index()) return malformed();
    if (m.index < p.match && p.state == Progress::State::kReplicate) return;
    if (p.match < p.sampled && p.sampled <= m.index) p.append.note(now_ - p.sampled_at);
    p.match = std::max(p.match, m.index);
    p.next = std::max(p.next, p.match + 1);
    if (p.state == Progress::State::kReplicate) {
        p.window.free_to(p.match);
    } else if (p.state == Progress::State::kProbe || log_.term(p.match)) {
        p.become_replicate();
    }
    if (maybe_commit()) committed_more();
    if (role_ != Role::kLeader) return;
    const auto again = lead_.progress.find(m.from);  // a committed removal may have ended it
    if (again == lead_.progress.end()) return;
    tell_awaited(m.from, again->second);
    send_due(m.from, again->second);
    if (m.from == lead_.transferee && again->second.match == log_.last_index())
        send(make(MessageType::kTimeoutNow, m.from));
}

void Core::handle_append_reject(NodeId from, Progress& p, const Message& m) {
    ++counters_.append_rejected;
    if (p.state == Progress::State::kSnapshot) return;
    if (p.state == Progress::State::kReplicate) {
        if (m.index <= p.match) return;  // an old one
        p.become_probe(p.match + 1);
        return send_append(from, p, true);
    }
    if (m.index != p.next - 1) return;  // an old one
    if (p.match < p.repair_index) p.match = Index(0);  // it may date from before the loss
    // The longest part of our log that can agree with a log that ends at the hint.
    Index agree = std::min(m.hint, m.index);
    agree = log_.conflict_hint(agree, m.log_term);
    const Index next = std::max(p.match + 1, std::min(m.index, agree + 1));
    // It has lost what it acknowledged. The next heartbeat proves that to it.
    if (next == p.next) return;
    p.next = next;
    p.probe_sent = false;
    send_append(from, p, true);
}

void Core::handle_heartbeat_response(const Message& m) {
    if (role_ != Role::kLeader) return;
    const auto it = lead_.progress.find(m.from);
    if (it == lead_.progress.end() || !counts(m)) return;
    Progress& p = it->second;
    p.active = true;
    p.heard_at = now_;
    note_repair(p, m);
    p.lacks_state = m.lacks_state;
    p.priority = m.priority;
    p.low_space = m.low_space;
    p.repairing = m.reject;
    if (m.context > lead_.read_sequence) return malformed();
    note_promise(p, m);
    if (m.context > p.read_ack) {
        p.read_ack = m.context;
        release_reads();
    }
    // Something may have been lost on the way: an empty append at the end of the pipeline makes the
    // follower say so.
    const Index due = lead_.is_deferring ? p.due : log_.last_index();
    if (p.match < due || p.state == Progress::State::kProbe)
        send_append(m.from, p, true);
    supply_state(m.from, p);
}

// ------------------------------------------------------------------ reads (thesis §6.4)
// Here because a read round is a heartbeat round counted like a commit.

void Core::release_reads() {
    if (lead_.reads.empty()) return;
    const std::uint64_t confirmed = quorum_value([this](NodeId id, const Progress& p) {
        return id == options_.id ? lead_.read_sequence : p.read_ack;
    });
    while (!lead_.reads.empty() && lead_.reads.front().sequence <= confirmed) {
        const PendingRead& read = lead_.reads.front();
        answer_read(read.from, read.context, read.index);
        lead_.reads.pop_front();
    }
    if (lead_.read_round_wanted) {
        lead_.heartbeat_elapsed = 0;
        broadcast_heartbeat();
    }
}

}  // namespace raft
