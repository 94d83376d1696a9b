// Proposals, membership (thesis §4) and leader transfer (§3.10).

#include <algorithm>
#include <tuple>

#include "base/check.h"
#include "raft/core/core.h"

namespace raft {

// ------------------------------------------------------------------ proposals

Reject Core::propose(Payload payload, std::uint64_t context) {
    if (role_ == Role::kLeader) return take_proposal(options_.id, std::move(payload));
    if (leader_ == kNobody) return Reject::kNotLeader;
    Message m = make(MessageType::kPropose, leader_);
    m.context = context;
    m.payload = std::move(payload);
    send(std::move(m));
    return Reject::kNone;
}

Reject Core::take_proposal(NodeId from, Payload payload) {
    if (lead_.transferee != kNobody) return Reject::kTransferring;
    if (lead_.uncommitted_bytes > options_.max_uncommitted_bytes) return Reject::kBusy;
    append_own(EntryType::kData, std::move(payload));
    replicate_for(from);
    return Reject::kNone;
}

bool SeenRequests::add(std::uint64_t context) {
    constexpr std::size_t kMaxSeen = 8192;
    if (!set_.insert(context).second) return false;
    order_.push_back(context);
    if (order_.size() > kMaxSeen) {
        set_.erase(order_.front());
        order_.pop_front();
    }
    return true;
}

// Only the leader of the request's term refuses one: it knows what it has taken. A deposed one may
// have taken another copy of the request, and stays silent; its member proposes it again once it
// has applied an entry of a later term.
void Core::reply_reject(const Message& m, Reject reason) {
    Message answer = make(MessageType::kReject, m.from);
    answer.context = m.context;
    answer.reason = reason;
    answer.reject = m.type == MessageType::kProposeConfig;  // which kind of request it was
    send(std::move(answer));
}

void Core::handle_propose(const Message& m) {
    if (!m.payload || m.payload->empty()) return malformed();
    if (role_ != Role::kLeader || !lead_.seen[m.from].add(m.context)) return;
    const Reject reason = take_proposal(m.from, m.payload);
    if (reason != Reject::kNone) reply_reject(m, reason);
}

void Core::handle_reject(const Message& m) {
    rejected_.push_back(
        {m.context, m.reject ? MessageType::kProposeConfig : MessageType::kPropose, m.reason});
}

// ------------------------------------------------------------------ membership

Reject Core::propose_config(const ChangeRequest& request, std::uint64_t context) {
    if (role_ == Role::kLeader) return change_config(request);
    if (leader_ == kNobody) return Reject::kNotLeader;
    Message m = make(MessageType::kProposeConfig, leader_);
    m.context = context;
    m.payload = std::make_shared<const std::string>(encode(request));
    send(std::move(m));
    return Reject::kNone;
}

void Core::handle_propose_config(const Message& m) {
    const auto request = m.payload ? decode_change_request(*m.payload) : std::nullopt;
    if (!request) return malformed();
    if (role_ != Role::kLeader || !lead_.seen[m.from].add(m.context)) return;
    const Reject reason = change_config(*request);
    if (reason != Reject::kNone) reply_reject(m, reason);
}

// Ourselves, or heard from lately, and able to lead.
bool Core::is_alive(NodeId id) const {
    const auto it = lead_.progress.find(id);
    return id == options_.id || (it != lead_.progress.end() && it->second.alive() &&
                                 !it->second.repairing.value_or(false) && !it->second.lacks_state);
}

Reject Core::may_change(const std::vector<ConfigChange>& changes, const Config& after) const {
    bool removes = false;
    for (const ConfigChange& change : changes) {
        removes = removes || change.kind == ChangeKind::kRemove;
        if (change.kind != ChangeKind::kPromote) continue;
        const auto it =
            lead_.progress.find(change.peer.id);  // none: it was added by the same request
        const std::uint64_t need = log_.last_index().value() - log_.last_index().value() / 10;
        if (it == lead_.progress.end() || !it->second.alive() || it->second.match.value() < need)
            return Reject::kLearnerNotReady;
    }
    if (!removes && !after.joint()) return Reject::kNone;
    if (!after.majority([this](NodeId id) { return is_alive(id); })) return Reject::kUnhealthy;
    // A new leader takes them for alive until they have answered.
    const auto answered = [this](NodeId id) {
        const auto it = lead_.progress.find(id);
        return id == options_.id ||
               (it != lead_.progress.end() && it->second.repairing.has_value());
    };
    return after.majority(answered) ? Reject::kNone : Reject::kChangePending;
}

Reject Core::change_config(const ChangeRequest& request) {
    if (lead_.transferee != kNobody) return Reject::kTransferring;
    // One at a time, and not before an entry of this term is committed: with less, two majorities
    // that do not intersect could exist (the thesis' published correction).
    if (log_.config_index() > log_.commit() || log_.commit() < lead_.term_start)
        return Reject::kChangePending;
    Changed changed = apply_changes(config(), request.changes);
    if (changed.reject != Reject::kNone) return changed.reject;
    // The second voter of a cluster, say, would be needed for everything before it was ever
    // started, its own start included.
    const bool adds_one =
        request.changes.size() == 1 && request.changes.front().kind == ChangeKind::kAddVoter;
    if (adds_one && !changed.config.majority([this](NodeId id) { return is_alive(id); })) {
        ConfigChange learner = request.changes.front();
        learner.kind = ChangeKind::kAddLearner;
        learner.peer.joining = true;
        changed = apply_change(config(), learner);
    }
    const Reject reason = may_change(request.changes, changed.config);
    if (reason != Reject::kNone) return reason;
    append_own(EntryType::kConfig, std::make_shared<const std::string>(encode(
                                       ConfigEntry{request.request, std::move(changed.config)})));
    config_in_force();
    broadcast_append();
    return Reject::kNone;
}

void Core::promote_joining() {
    for (const Peer& peer : config().peers)
        // Refused while it lacks too much, or another change is under way: tried again.
        if (peer.joining) return (void)change_config({{}, {{ChangeKind::kPromote, peer}}});
}

// Who asked for the joint membership in force; nobody where only a snapshot tells of it.
RequestId Core::joint_request() const {
    const Index at = log_.config_index();
    if (at == log_.base().index) return {};
    const std::vector<Entry> entry = log_.slice(at, at, options_.max_message_bytes);
    const auto decoded = entry.empty() ? std::nullopt : decode_config_entry(entry.front().data());
    return decoded ? decoded->request : RequestId{};
}

// The joint membership is committed: the voters before it are not needed any more.
void Core::finish_joint() {
    append_own(EntryType::kConfig, std::make_shared<const std::string>(encode(
                                       ConfigEntry{joint_request(), leave_joint(config())})));
    config_in_force();
    broadcast_append();
}

// The newest membership of the log changed.
void Core::config_in_force() {
    config_changed_ = true;
    if (role_ != Role::kLeader) return;
    for (const Peer& peer : config().members()) {
        const auto [it, added] = lead_.progress.try_emplace(
            peer.id, log_.last_index() + 1,
            Window(options_.max_inflight_messages, options_.max_inflight_bytes));
        it->second.leaving = false;
        if (added && peer.id == options_.id) it->second.match = log_.stable();
        if (added) it->second.active = peer.id == options_.id || lead_.term_start > log_.commit();
    }
    for (auto& [id, p] : lead_.progress)
        if (config().find(id) == nullptr) p.leaving = true;
    renew_lease();
    // Fewer voters may make a majority of what is there already.
    if (log_.last_index() >= lead_.term_start && maybe_commit()) committed_more();
}

void Core::config_committed() {
    for (auto it = lead_.progress.begin(); it != lead_.progress.end();) {
        if (!it->second.leaving) {
            ++it;
            continue;
        }
        // Its last message: that it is out.
        if (it->first != options_.id) {
            if (it->second.state != Progress::State::kSnapshot) {
                it->second.probe_sent = false;
                send_append(it->first, it->second, true);
            }
            tell_commit(it->first, it->second);
        }
        it = lead_.progress.erase(it);
    }
    if (config().joint()) return finish_joint();
    if (config().is_voter(options_.id)) return;
    // We led our own removal to its end; someone else goes on.
    const NodeId successor = best_successor();
    if (successor != kNobody) send(make(MessageType::kTimeoutNow, successor));
    become_follower(hard_.term, kNobody);
}

// ------------------------------------------------------------------ transfer

NodeId Core::best_successor() const {
    NodeId best = kNobody;
    std::tuple<bool, bool, Index> best_rank;
    for (const Peer& peer : config().peers) {
        if (!config().stays_voter(peer.id) || peer.id == options_.id) continue;
        const Progress& p = lead_.progress.at(peer.id);
        if (!p.alive()) continue;
        const std::tuple rank(!p.low_space.value_or(false) && !p.lacks_state,
                              p.priority != kLowestPriority, p.match);
        if (best == kNobody || rank > best_rank) {
            best = peer.id;
            best_rank = rank;
        }
    }
    return best;
}

Reject Core::transfer(NodeId target) {
    if (role_ == Role::kLeader) return start_transfer(target);
    if (leader_ == kNobody) return Reject::kNotLeader;
    Message m = make(MessageType::kTransfer, leader_);
    m.hint_node = target;
    send(std::move(m));
    return Reject::kNone;
}

void Core::handle_transfer(const Message& m) {
    if (role_ == Role::kLeader && start_transfer(m.hint_node) == Reject::kMalformed) malformed();
}

Reject Core::start_transfer(NodeId target) {
    if (target == kNobody) target = best_successor();
    if (target == options_.id) return Reject::kNone;
    if (target == kNobody || !config().stays_voter(target)) return Reject::kMemberNotFound;
    if (lead_.transferee == target) return Reject::kNone;
    ++counters_.transfers;
    end_deferral();
    lead_.lease.give_up();
    lead_.transferee = target;
    lead_.transfer_elapsed = 0;
    Progress& p = lead_.progress.at(target);
    if (p.match == log_.last_index()) {
        send(make(MessageType::kTimeoutNow, target));
    } else {
        send_append(target, p, true);
    }
    return Reject::kNone;
}

}  // namespace raft
