// Elections: timers, pre-vote, votes, terms (thesis §3.4, §4.2.3, §9.6).

#include <algorithm>

#include "base/check.h"
#include "base/planted.h"
#include "raft/core/core.h"

namespace raft {
namespace {

constexpr std::uint64_t kTermsInRound = 1'000'000;

// True if a quorum has granted, false if none can any more, and nothing while that is open.
std::optional<bool> outcome_of(const std::map<NodeId, bool>& votes, const Config& config) {
    const auto voted = [&](NodeId id, bool grant) {
        const auto it = votes.find(id);
        return it != votes.end() && it->second == grant;
    };
    if (config.majority([&](NodeId id) { return voted(id, true); })) return true;
    if (!config.majority([&](NodeId id) { return !voted(id, false); })) return false;
    return std::nullopt;
}

bool are_quorum(const Config& config, NodeId one, NodeId other) {
    return config.majority([&](NodeId id) { return id == one || id == other; });
}

}  // namespace

void Core::reset_election_timer(std::uint32_t low, std::uint32_t high) {
    election_elapsed_ = 0;
    election_timeout_ = static_cast<std::uint32_t>(random_.between(low, high));
}

// Soon, but not before the responses can be back.
void Core::retry_election(std::uint32_t low_heartbeats, std::uint32_t high_heartbeats) {
    reset_election_timer(timeouts_.round_trip() + low_heartbeats * options_.heartbeat_ticks,
                         timeouts_.round_trip() + high_heartbeats * options_.heartbeat_ticks);
}

void Core::tick_follower() {
    // An election does not time out while it waits for this member's own disk.
    if (leader_ == kNobody && is_writing_vote() &&
        !base::planted(base::PlantedBug::kElectionStartsOver))
        return;
    if (++election_elapsed_ < election_timeout_ || promises_.bind()) return;
    if (!may_campaign()) {
        role_ = Role::kFollower;
        leader_ = kNobody;
        return reset_election_timer(timeouts_.silence(), 2 * timeouts_.silence());
    }
    campaign(true, false);
}

// A member that has forgotten its vote may elect a second leader in the same round. Their terms
// differ, so an index and a term still name one entry.
Term Core::next_term() const {
    if (options_.origin == Origin() || base::planted(base::PlantedBug::kUnnamedTerms))
        return hard_.term + 1;
    const std::uint64_t round = hard_.term.value() / kTermsInRound + 1;
    return Term(round * kTermsInRound + options_.origin.value() % kTermsInRound);
}

bool Core::is_same_round(Term term) const {
    const std::uint64_t round = term.value() / kTermsInRound;
    return round > 0 && round == hard_.term.value() / kTermsInRound;
}

// A second vote in a round would be safe, but it could depose the first one's winner.
bool Core::rejects_in_same_round(const Message& m) {
    if (m.type != MessageType::kVote || m.force || m.term == hard_.term ||
        !is_same_round(m.term) || hard_.vote == kNobody || leader_ != kNobody)
        return false;
    // A candidate gives way if that alone elects the other.
    if (hard_.vote == options_.id && m.term > hard_.term &&
        are_quorum(config(), options_.id, m.from))
        return false;
    Message no = make(MessageType::kVoteResponse, m.from);
    no.term = m.term;
    no.reject = true;
    if (no.committed.term <= no.term) send(std::move(no));
    return true;
}

// A voter whose removal is not known to be committed still campaigns: it may be the only one that
// has the entry, and then nobody else can win (thesis §4.2.2). Its own vote does not count.
bool Core::may_campaign() const {
    if (repairing() || !log_.contains(heard())) return false;
    if (config().is_voter(options_.id)) return true;
    for (Index i = log_.commit(); i < log_.config_index(); i = *log_.next_config_after(i))
        if (log_.config_at(i).is_voter(options_.id)) return true;
    return false;
}

// A leader's word within the minimal election timeout is a lease: until it ends nobody here helps
// to depose it.
bool Core::heard_from_leader() const {
    if (role_ == Role::kLeader) return true;
    return leader_ != kNobody && !leader_lost_ && election_elapsed_ + 1 < timeouts_.silence();
}

void Core::become_follower(Term term, NodeId leader) {
    CHECK(term >= hard_.term);
    if (term > hard_.term || leader != kNobody) votes_.reset();
    if (leader != kNobody) {
        timeouts_.note_leader();
        awaits_leader_until_ = 0;
    }
    if (term > hard_.term) set_vote(term, kNobody);
    lead_ = {};
    role_ = Role::kFollower;
    leader_ = leader;
    leader_lost_ = false;
    reset_election_timer(timeouts_.silence(), 2 * timeouts_.silence());
}

// A message from the leader of the current term.
void Core::follow(NodeId leader) {
    if (role_ != Role::kFollower || leader_ != leader) return become_follower(hard_.term, leader);
    election_elapsed_ = 0;
    leader_lost_ = false;
    // The round trip has changed, or unreachable() was a false alarm.
    if (election_timeout_ < timeouts_.silence() || election_timeout_ > 2 * timeouts_.silence())
        reset_election_timer(timeouts_.silence(), 2 * timeouts_.silence());
}

void Core::request_votes(MessageType type, Term term, bool force) {
    for (const Peer& peer : config().members()) {
        if (peer.learner || peer.id == options_.id) continue;
        Message m = make(type, peer.id);
        m.term = term;
        m.index = log_.last_index();
        m.log_term = log_.last_term();
        m.force = force;
        // The voters write while the candidate does, which leads only once its own vote is durable.
        // If it crashes before that and stands in the same term again, it may get these votes, so
        // the log that they are granted for must be durable. A transferee first proves that its disk
        // works, because its request deposes a healthy leader.
        const bool waits = force || !writes_.empty() || !entries_.empty() || install_;
        if (type == MessageType::kVote && waits) {
            send_after_write(std::move(m));
        } else {
            send(std::move(m));
        }
    }
}

void Core::campaign(bool pre_vote, bool force) {
    if (!may_campaign() || (promises_.bind() && !force)) return;
    ++counters_.campaigns;
    if (!pre_vote) return become_candidate(force);
    if (role_ != Role::kPreCandidate) pre_votes_ = {{options_.id, true}};
    std::erase_if(pre_votes_, [](const auto& vote) { return !vote.second; });
    if (base::planted(base::PlantedBug::kElectionStartsOver)) votes_.reset();
    role_ = Role::kPreCandidate;
    leader_ = kNobody;
    leader_lost_ = false;
    // Short: two that collide try again soon, at different moments.
    retry_election(1, 3);
    request_votes(MessageType::kPreVote, next_term(), false);
    count_pre_votes();
}

void Core::become_candidate(bool force) {
    role_ = Role::kCandidate;
    leader_ = kNobody;
    leader_lost_ = false;
    set_vote(next_term(), options_.id);
    votes_.emplace();  // the own one counts when it is durable
    if (!base::planted(base::PlantedBug::kElectionStartsOver)) timeouts_.note_candidacy();
    reset_election_timer(timeouts_.candidacy() / 2, timeouts_.candidacy());
    request_votes(MessageType::kVote, hard_.term, force);
}

void Core::count_pre_votes() {
    const auto won = outcome_of(pre_votes_, config());
    if (!won) return;
    if (*won) return become_candidate(false);
    become_follower(hard_.term, kNobody);
    retry_election(1, 3);
}

void Core::count_votes() {
    const auto won = outcome_of(*votes_, config());
    if (!won || !votes_->contains(options_.id)) return;
    votes_.reset();
    if (*won && log_.contains(heard())) return become_leader();
    become_follower(hard_.term, kNobody);
    retry_election(1, 3);
}

void Core::become_leader() {
    CHECK(leader_ == kNobody && hard_.vote == options_.id);
    ++counters_.elections_won;
    role_ = Role::kLeader;
    leader_ = options_.id;
    timeouts_.note_leader();
    lead_ = {};
    lead_.term_start = log_.last_index() + 1;
    begin_priority();
    config_in_force();
    append_first_of_term();
    broadcast_append();
}

// Compares terms. False: the message is dealt with.
bool Core::handle_terms(Message& m) {
    if (rejects_in_same_round(m)) return false;
    if (m.term > hard_.term) {
        const bool asks_vote = m.type == MessageType::kPreVote || m.type == MessageType::kVote;
        if (asks_vote && !m.force && (heard_from_leader() || promises_.bind())) {
            if (m.type == MessageType::kPreVote) {
                Message no = make(MessageType::kPreVoteResponse, m.from);
                no.reject = true;
                send(std::move(no));
            }
            return false;
        }
        if (m.type == MessageType::kPreVote) return true;  // promises nothing, changes nothing
        if (m.type == MessageType::kPreVoteResponse && !m.reject) return true;
        // The sender needs a new term, not another leader.
        const bool stands_again = is_leader() && m.type == MessageType::kHeartbeatResponse &&
                                  m.reject && (m.term == hard_.term + 1 || is_same_round(m.term));
        become_follower(m.term, is_from_leader(m.type) ? m.from : kNobody);
        if (stands_again) campaign(false, true);
        return true;
    }
    if (m.term == hard_.term) return true;
    switch (m.type) {
        case MessageType::kAppend:
        case MessageType::kHeartbeat:
        case MessageType::kSnapshot: {
            // A deposed leader that does not know it yet, and may hold us stuck with its pre-vote
            // protection: tell it the term.
            Message answer = make(MessageType::kHeartbeatResponse, m.from);
            answer.reject = leader_ == kNobody && (repairing() || is_same_round(m.term));
            send(std::move(answer));
            break;
        }
        case MessageType::kPreVote: {
            Message no = make(MessageType::kPreVoteResponse, m.from);
            no.reject = true;
            send(std::move(no));
            break;
        }
        default:
            break;
    }
    return false;
}

// Two that ask for pre-votes at the same moment would both go on and split the vote. The one with
// the lower id steps back; the other mostly refuses (not always: it may be unable to win itself).
bool Core::yields_to(const Message& m) {
    const bool equal = m.index == log_.last_index() && m.log_term == log_.last_term();
    if (equal && m.from < options_.id && random_.chance(3, 4)) return false;
    become_follower(hard_.term, kNobody);
    retry_election(2, 4);
    return true;
}

void Core::handle_vote_request(const Message& m) {
    const bool pre = m.type == MessageType::kPreVote;
    const bool free_vote = hard_.vote == m.from || (hard_.vote == kNobody && leader_ == kNobody) ||
                           (pre && m.term > hard_.term);
    // A log that lacks a commit is no measure, however late its last entry is.
    const Position last{m.index, m.log_term};
    const bool is_up_to_date =
        log_.contains(heard()) ? log_.is_up_to_date(last) : !lacks_commits(last);
    bool grant = free_vote && !repairing() && (m.force || !promises_.bind()) &&
                 (is_up_to_date || base::planted(base::PlantedBug::kVoteForOldLog));
    // The election that this vote is for is still open.
    if (pre && hard_.vote != kNobody && (is_writing_vote() || now_ < awaits_leader_until_))
        grant = false;
    if (pre && grant && role_ == Role::kPreCandidate) grant = yields_to(m);
    Message answer = make(pre ? MessageType::kPreVoteResponse : MessageType::kVoteResponse, m.from);
    answer.reject = !grant;
    if (grant) answer.term = m.term;
    if (pre) {
        send(std::move(answer));
        // The sender cannot win, so the election need not wait for this member's timer. In a larger
        // group, several members would start at the same moment.
        if (!is_up_to_date && leader_ != kNobody && !heard_from_leader() &&
            are_quorum(config(), options_.id, m.from))
            campaign(true, false);
        return;
    }
    if (grant) {
        hard_.vote = m.from;
        election_elapsed_ = 0;
    }
    if (base::planted(base::PlantedBug::kVoteNotSynced)) return send(std::move(answer));
    send_after_write(std::move(answer));
}

void Core::handle_vote_response(const Message& m) {
    if (m.type == MessageType::kVoteResponse) {
        if (!votes_) return;
        (*votes_)[m.from] = !m.reject && counts(m);
        return count_votes();
    }
    // A granted pre-vote is about the term we would campaign in.
    if (role_ != Role::kPreCandidate || (!m.reject && m.term != next_term())) return;
    pre_votes_[m.from] = !m.reject && counts(m);
    count_pre_votes();
}

void Core::handle_timeout_now(const Message& m) {
    if (m.from != leader_ || role_ != Role::kFollower) return;
    campaign(false, true);
}

void Core::unreachable(NodeId peer) {
    if (role_ == Role::kLeader) {
        const auto it = lead_.progress.find(peer);
        if (it != lead_.progress.end() && it->second.state == Progress::State::kReplicate)
            it->second.become_probe(it->second.match + 1);
        return;
    }
    if (peer != leader_ || role_ != Role::kFollower || leader_lost_) return;
    // Most likely its process is gone. Ask the others soon; while they still hear it, they refuse.
    leader_lost_ = true;
    const auto soon =
        static_cast<std::uint32_t>(random_.between(1, std::uint64_t{2} * options_.heartbeat_ticks));
    election_timeout_ = std::min(election_timeout_, election_elapsed_ + soon);
}

}  // namespace raft
