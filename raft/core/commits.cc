// What members know to be committed. In textbook Raft the logs alone protect a commit. A disk that
// was rolled back breaks that, so every message also says which commits its sender knows of:
//
// - A response counts only for a leader or candidate whose log contains them.
// - Members that have committed different entries are rivals, and ignore each other. A member gives
//   up its data only once a rival has proven that it leads a quorum without it.

#include "raft/core/commits.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/planted.h"
#include "raft/core/core.h"

namespace raft {
namespace {

bool is_before(Position a, Position b) {
    return std::pair(a.term, a.index) < std::pair(b.term, b.index);
}

bool ignores_commits() {
    return base::planted(base::PlantedBug::kCommitsIgnored) ||
           base::planted(base::PlantedBug::kRolledBackVotes) ||
           base::planted(base::PlantedBug::kVoteForOldLog);
}

}  // namespace

bool contradicts_commits(const Log& log, const Message& m) {
    const Position own = log.committed();
    if (m.committed.index <= own.index) return !log.contains(m.committed);
    const bool spans_own = m.committed_from <= own.index;
    return spans_own ? m.committed.term != own.term : m.committed.term < own.term;
}

void OthersCommits::set_rival(NodeId member, bool is_rival) {
    if (is_rival)
        rivals_.insert(member);
    else
        rivals_.erase(member);
}

bool OthersCommits::hear(NodeId member, Position position) {
    CHECK(!is_rival(member));
    if (!is_before(latest_, position)) return false;
    latest_ = position;
    return true;
}

Position OthersCommits::heard_beyond(Position own) const {
    return is_before(own, latest_) ? latest_ : Position();
}

Position Core::heard() const {
    return others_commits_.heard_beyond(log_.committed());
}

bool Core::lacks_commits(Position last) const {
    return is_before(last, heard());
}

bool Core::counts(const Message& response) const {
    return (log_.contains(response.committed) && log_.contains(response.heard)) ||
           ignores_commits();
}

bool Core::compare_commits(const Message& m) {
    if (ignores_commits()) return true;
    const bool differs = contradicts_commits(log_, m);
    if (!differs || config().find(m.from) != nullptr) others_commits_.set_rival(m.from, differs);
    // Often only the member that has committed more can tell. A new log contradicts nothing.
    if (differs || (m.rival && log_.commit() > Index(1))) {
        answer_rival(m);
        return false;
    }
    if (has_other_origin(m) || !others_commits_.hear(m.from, m.committed)) return true;
    if (m.committed.term > hard_.term || (is_leader() && !log_.contains(heard())))
        become_follower(std::max(m.committed.term, hard_.term), kNobody);
    return true;
}

// Neither takes the other's term, so the member that is wrong does not disturb the others.
void Core::answer_rival(const Message& m) {
    ++counters_.rival;
    others_commits_.forget_heard();  // it may be the rival's
    if (repair_.withdraw(m.from)) ++counters_.repairs;
    const auto answer = [&](MessageType type) {
        Message out = make(type, m.from);
        out.reject = type == MessageType::kPreVoteResponse;
        out.context = type == MessageType::kReadIndex ? kChallenge : 0;
        out.force = type == MessageType::kReadIndex && config().voters() > 1;
        send(std::move(out));
    };
    if (m.type == MessageType::kPreVote) answer(MessageType::kPreVoteResponse);
    // It may be of another cluster, whose log began before there were origins.
    const bool is_ours = m.has_run || (origin_ > kUnnamedOrigin && m.origin == origin_);
    if (m.type == MessageType::kHeartbeat && is_ours && others_commits_.take_challenge())
        answer(MessageType::kReadIndex);

    if (m.context != kChallenge) return;
    // One rolled-back disk can make a lone voter, so its word is no proof to a larger group.
    const bool can_prove = is_leader() && (config().voters() > 1 || !m.force);
    if (m.type == MessageType::kReadIndex && can_prove) take_read(m.from, kChallenge);
    if (m.type == MessageType::kReadIndexResponse) diverged_ = true;
}

}  // namespace raft
