#include "test/support/fault_model.h"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>

#include "base/bytes.h"
#include "base/check.h"

namespace sim {

using raft::Core;
using raft::Index;
using raft::NodeId;
using raft::Position;
using raft::Term;

namespace {

std::uint64_t bit_of(NodeId id) {
    CHECK(id.value() < 64);
    return std::uint64_t{1} << id.value();
}

// A compacted entry was committed, and is judged as a commit.
bool has_entry(const Core& member, Position at) {
    return at.index < member.log().base().index || member.log().matches(at);
}

bool is_standing(const Core& member) {
    return member.role() == raft::Role::kCandidate || member.is_leader();
}

// The leader that the member follows, or the candidate that may still count its vote.
const Core* backed_by(const Core& member, FaultModel::Members members) {
    const NodeId id = member.leader() != raft::kNobody ? member.leader() : member.hard_state().vote;
    if (id == member.id()) return is_standing(member) ? &member : nullptr;
    const auto found = std::ranges::find_if(members, [&](const Core* other) {
        return other->id() == id && other->term() == member.term() &&
               other->hard_state().vote == id;
    });
    return found == members.end() ? nullptr : *found;
}

}  // namespace

bool FaultModel::tolerates(const raft::Config& config, const std::set<NodeId>& also) const {
    return !is_exceeded() && config.majority([&](NodeId id) {
        const auto member = members_.find(id);
        return !also.contains(id) && (member == members_.end() || !member->second.owes);
    });
}

bool FaultModel::is_exceeded() const {
    return std::ranges::count(commits_, Standing::kExposed, &Commit::standing) > 0;
}

bool FaultModel::extends(Position later, Position earlier) const {
    while (later.term > earlier.term) {
        const auto parent = parents_.find(later.term);
        if (parent == parents_.end()) return later.index > earlier.index;
        later = parent->second;
    }
    return later.term == earlier.term && later.index >= earlier.index;
}

void FaultModel::put_at_risk(Commit& commit, NodeId except) const {
    if (commit.standing == Standing::kSafe) commit.standing = Standing::kAtRisk;
    for (const auto& [id, member] : members_)
        if (id != except && !extends(member.durable, commit.at)) commit.unaware |= bit_of(id);
}

void FaultModel::lost_log(NodeId id) {
    std::optional<Mark>& owes = members_[id].owes;
    owes = std::max(owes.value_or(Mark()), Mark{Term(1), Index(2)});
}

void FaultModel::started(const Core& member, bool is_rolled_back) {
    Member& known = members_[member.id()];
    known.commit = Index(0);
    known.repairs_to.reset();
    for (Commit& commit : commits_)
        commit.informed &= ~bit_of(member.id());
    if (!is_rolled_back) return;
    if (known.term == member.term() && has_entry(member, known.durable)) return;
    const Mark before{known.term, known.durable.index};
    known.owes = std::max(known.owes.value_or(Mark()), before);
    known.is_alone_again = member.config().voters() == 1;
    forgotten_ = std::max(forgotten_, before);
    for (Commit& commit : commits_)
        if (!has_entry(member, commit.at) || member.term() < commit.made_in)
            put_at_risk(commit, member.id());
}

void FaultModel::received(const raft::Message& message) {
    if (has_forked_) return;
    for (Commit& commit : commits_)
        if (commit.standing == Standing::kAtRisk && message.committed.index >= commit.at.index)
            commit.informed |= bit_of(message.to);
}

void FaultModel::note_state(const Core& member) {
    const raft::Log& log = member.log();
    Member& known = members_[member.id()];
    known.term = member.term();
    known.durable = {log.stable(), log.term(log.stable()).value_or(Term(0))};
    known.is_alone_again = known.is_alone_again && member.config().voters() == 1;
    if (!known.owes || member.repairing()) return;
    if (Mark{known.durable.term, known.durable.index} >= *known.owes && log.stable() > Index(1))
        known.owes.reset();
}

void FaultModel::note_backing(const Core& member, Members members) {
    const Core* backed = backed_by(member, members);
    if (backed == nullptr) return;
    for (Commit& commit : commits_) {
        if (commit.standing != Standing::kAtRisk) continue;
        // What the other side of a fork has compacted cannot be compared.
        const Position base = backed->log().base();
        const bool is_compacted = commit.at.index < base.index;
        if (is_compacted ? extends(base, commit.at) : has_entry(*backed, commit.at)) continue;
        const bool knows =
            (commit.informed & bit_of(member.id())) != 0 ||
            (member.log().commit() >= commit.at.index && has_entry(member, commit.at));
        if (!knows || is_compacted) commit.unaware |= bit_of(member.id());
        if (backed->config().majority([&](NodeId id) { return commit.unaware & bit_of(id); }))
            commit.standing = Standing::kExposed;
    }
}

FaultModel::Violation FaultModel::note_commit(const Core& member, Members members) {
    const raft::Log& log = member.log();
    const Index before = std::exchange(members_[member.id()].commit, log.commit());
    if (log.commit() <= std::max(before, Index(1))) return {};
    for (Index i = std::max(before, log.base().index); i < log.commit(); ++i)
        if (log.term(i) != log.term(i + 1))
            parents_.try_emplace(*log.term(i + 1), Position{i, *log.term(i)});
    Commit made{{log.commit(), *log.term(log.commit())}, member.term()};
    const auto newest_first = std::views::reverse(commits_);
    if (std::ranges::any_of(newest_first, [&](const Commit& c) { return extends(c.at, made.at); }))
        return {};
    // An acknowledgement from before a rollback may count after it.
    const bool is_forgotten = Mark{made.made_in, made.at.index} <= forgotten_;
    const auto is_given_up = [&](const Commit& earlier) {
        return earlier.standing == Standing::kExposed && !extends(made.at, earlier.at);
    };
    if (is_forgotten || has_forked_ || std::ranges::any_of(commits_, is_given_up)) {
        put_at_risk(made, member.id());
        const auto is_unaware = [&](NodeId id) { return (made.unaware & bit_of(id)) != 0; };
        for (const Core* other : members)
            if (other->config().majority(is_unaware)) made.standing = Standing::kExposed;
    }
    for (Commit& earlier : newest_first) {
        if (extends(made.at, earlier.at)) {
            if (earlier.standing == Standing::kSafe && forgotten_ == Mark()) break;
            if (earlier.standing != Standing::kSafe && made.standing == Standing::kSafe)
                earlier = {earlier.at, made.made_in};
        } else if (earlier.standing == Standing::kExposed || made.standing == Standing::kExposed) {
            has_forked_ = true;
        } else if (members_[member.id()].is_alone_again) {
            put_at_risk(made, member.id());
            made.standing = Standing::kExposed;
            has_forked_ = true;
        } else {
            return fmt::format("member {} commits entry {}/{} without the committed entry {}/{}",
                               member.id(), made.at.index, made.at.term, earlier.at.index,
                               earlier.at.term);
        }
    }
    commits_.push_back(made);
    // A member that hears of both histories cannot tell which one counts.
    if (has_forked_)
        for (Commit& commit : commits_)
            commit.informed = 0;
    return {};
}

// A commit that is at risk may be missing from a leader that was elected with a forgotten vote.
// That leader must not be able to commit or read, which the other checks show.
FaultModel::Violation FaultModel::check_leader(const Core& member) const {
    if (!member.is_leader() || members_.at(member.id()).is_alone_again) return {};
    for (const Commit& commit : std::views::reverse(commits_)) {
        if (commit.standing != Standing::kSafe || commit.made_in > member.term()) continue;
        if (has_entry(member, commit.at)) break;
        return fmt::format("member {} leads term {} without the committed entry {}/{}", member.id(),
                           member.term(), commit.at.index, commit.at.term);
    }
    return {};
}

FaultModel::Violation FaultModel::check_repair(const Core& member) {
    std::optional<std::size_t>& count = members_[member.id()].repairs_to;
    if (member.repairing() && !count) count = commits_.size();
    if (member.repairing() || !count) return {};
    for (const Commit& commit : std::span(commits_).first(*std::exchange(count, std::nullopt)))
        if (commit.standing == Standing::kSafe && !has_entry(member, commit.at))
            return fmt::format("member {} is repaired without the committed entry {}/{}",
                               member.id(), commit.at.index, commit.at.term);
    return {};
}

FaultModel::Violation FaultModel::observe(Members members) {
    for (const Core* member : members)
        note_state(*member);
    if (forgotten_ != Mark())
        for (const Core* member : members)
            note_backing(*member, members);
    for (const Core* member : members)
        if (auto violation = note_commit(*member, members)) return violation;
    for (const Core* member : members) {
        if (auto violation = check_leader(*member)) return violation;
        if (auto violation = check_repair(*member)) return violation;
    }
    return {};
}

FaultModel::Violation FaultModel::check_read(Index served_at, std::size_t commits_before) const {
    for (const Commit& commit : std::span(commits_).first(commits_before))
        if (commit.standing != Standing::kExposed && commit.at.index > served_at)
            return fmt::format("a read is served at entry {}, but {} was committed before it began",
                               served_at, commit.at.index);
    return {};
}

void FaultModel::describe(std::string* out) const {
    const auto add = [out](auto... values) { (base::append_varint(out, values), ...); };
    add(forgotten_.term.value(), forgotten_.last.value(), has_forked_, commits_.size(),
        parents_.size());
    for (const Commit& c : commits_)
        add(c.at.index.value(), c.at.term.value(), c.made_in.value(),
            static_cast<std::uint64_t>(c.standing), c.unaware, c.informed);
    for (const auto& [term, parent] : parents_)
        add(term.value(), parent.index.value(), parent.term.value());
    for (const auto& [id, m] : members_) {
        const Mark owes = m.owes.value_or(Mark());
        add(id.value(), m.term.value(), m.durable.index.value(), m.durable.term.value(),
            m.commit.value(), owes.term.value(), owes.last.value(), m.repairs_to.value_or(0),
            m.is_alone_again);
    }
}

}  // namespace sim
