#include "test/model/schedules.h"

#include <fmt/format.h>

#include <algorithm>

namespace model {

using raft::Core;
using raft::Index;
using raft::NodeId;

namespace {

// Restarts may shorten it to one step of the clock, or end lease reads.
constexpr Id kClockStepMs = 100;
constexpr Id kFirstPromiseMs = 2 * kClockStepMs;

std::optional<Limit> limit_of(Input input) {
    switch (input.kind) {
        case Input::kRestart:
            return kCrashes;
        case Input::kRollBack:
            return kRollbacks;
        case Input::kEmpty:
        case Input::kDamage:
            return kEmptied;
        case Input::kPropose:
            return kProposals;
        case Input::kRead:
            return kReads;
        case Input::kTransfer:
            return kTransfers;
        case Input::kChange:
        case Input::kPromote:
            return kChanges;
        default:
            return std::nullopt;
    }
}

bool is_start(Input input) {
    const auto limit = limit_of(input);
    return limit == kCrashes || limit == kRollbacks || limit == kEmptied;
}

bool asks_vote(const raft::Message& m) {
    return m.type == raft::MessageType::kPreVote || m.type == raft::MessageType::kVote;
}

std::uint8_t bit(std::uint8_t id) {
    return static_cast<std::uint8_t>(1U << id);
}

bool are_equal(const raft::Entry& a, const raft::Entry& b) {
    return a.term == b.term && a.type == b.type && a.data() == b.data();
}

}  // namespace

Schedules::Schedules(const Bounds& bounds)
    : bounds_(bounds),
      size_(bounds.voters + bounds.learners + (bounds.limits[kChanges] > 0 ? 1 : 0)),
      members_(raft::numbered_members(bounds.voters, bounds.learners)) {
    for (std::uint8_t i = 0; i < size_; ++i) {
        auto options =
            trace_options(NodeId(i + 1), bounds.has_leases() ? kFirstPromiseMs : 0, true);
        if (bounds.sends_one_entry) options.max_message_bytes = 1;
        first_.members[i] = members_.add(options);
    }
    first_.under_way = first_.kept = list_of({});
    first_.judge = judges_.add({});
    if (bounds.is_new) return;
    for (const Input::Kind kind : {Input::kTimeout, Input::kAnnounce}) {
        take(&first_, {Step::kInput, 1, {kind}}, nullptr);
        settle();
    }
    CHECK(summary(first_, 1).is_leader && member(first_, 1).core().log().commit() == Index(3));
    first_.used = {};
}

// The first step that is offered is the one without a fault.
void Schedules::settle() {
    std::vector<Step> steps;
    while (first_.under_way != 0 || next_writer(first_) != 0) {
        steps_from(first_, false, &steps);
        take(&first_, steps.front(), nullptr);
    }
}

std::vector<std::string> Schedules::opening() const {
    std::vector<std::string> out{fmt::format(
        "nodes {} learners {} promise {} named{}", bounds_.voters, bounds_.learners,
        bounds_.has_leases() ? kFirstPromiseMs : 0, bounds_.sends_one_entry ? " one-entry" : "")};
    if (bounds_.is_new) return out;
    for (const Input::Kind kind : {Input::kTimeout, Input::kAnnounce}) {
        out.push_back("quietly " + members_.command(first_.members[0], {kind}));
        out.emplace_back("quietly stabilize");
    }
    return out;
}

const raft::Member& Schedules::member(const State& state, std::uint64_t id) const {
    return members_[state.members[id - 1]];
}

const Summary& Schedules::summary(const State& state, std::uint64_t id) const {
    return members_.summary(state.members[id - 1]);
}

bool Schedules::may_save(const State& state) const {
    return allows(state, kRollbacks) && state.saved == 0;
}

// The member whose write ends next, or 0.
std::uint8_t Schedules::next_writer(const State& state) const {
    for (std::uint8_t id = 1; id <= size_; ++id)
        if (summary(state, id).is_writing && (state.stalled & bit(id)) == 0) return id;
    return 0;
}

raft::Detail Schedules::detail_under_way() const {
    return bounds_.is_coarse ? raft::Detail::kCoarse : raft::Detail::kExact;
}

bool Schedules::allows(const State& state, Limit limit) const {
    return state.used[limit] < bounds_.limits[limit];
}

std::uint64_t Schedules::identity(State state) const {
    const bool is_at_rest = state.under_way == 0 && state.kept == 0 && state.stalled == 0;
    const auto detail = static_cast<std::size_t>(
        bounds_.is_coarse && is_at_rest ? raft::Detail::kCoarseAtRest : detail_under_way());
    std::uint64_t sum = 0;
    for (std::uint8_t i = 0; i < size_; ++i)
        sum += members_.summary(std::exchange(state.members[i], 0)).identity[detail];
    return sum + hash_of({reinterpret_cast<const char*>(&state), sizeof state});
}

Id Schedules::list_of(const Messages& messages) {
    return lists_.add(
        messages, {reinterpret_cast<const char*>(messages.data()), messages.size() * sizeof(Id)});
}

// ------------------------------------------------------------------ the steps that may follow

void Schedules::steps_from(const State& state, bool is_first, std::vector<Step>* out) const {
    out->clear();
    const auto add_write = [&](std::uint8_t id) {
        out->push_back({Step::kInput, id, {Input::kWrite}});
        if (may_save(state)) out->push_back({Step::kInput, id, {Input::kWrite}, true});
    };
    if (const std::uint8_t id = next_writer(state)) {
        add_write(id);
        if (allows(state, kStalls)) out->push_back({Step::kStall, id});
        return;
    }
    const Messages& kept = lists_[state.kept];
    if (const Messages& under_way = lists_[state.under_way]; !under_way.empty()) {
        add_arrivals(state, {Step::kDeliver}, under_way.front(), out);
        out->push_back({Step::kDrop});
        if (allows(state, kDelays)) out->push_back({Step::kKeep});
        return;
    }
    for (Id i = 0; i < kept.size(); ++i)
        add_arrivals(state, {Step::kLate, 0, {Input::kMessage, i}}, kept[i], out);
    if (allows(state, kClockSteps)) out->push_back({Step::kInput, 1, {Input::kPass, kClockStepMs}});
    for (std::uint8_t id = 1; id <= size_; ++id) {
        if (summary(state, id).is_writing) add_write(id);
        if (may_save(state) && is_first) out->push_back({Step::kSave, id});
        add_requests(state, id, out);
        add_faults(state, id, out);
    }
}

// A follower that still trusts its leader only refuses a candidate, which is like a lost message.
void Schedules::add_arrivals(const State& state, Step step, Id message,
                             std::vector<Step>* out) const {
    const raft::Message& m = members_.message(message);
    step.member = static_cast<std::uint8_t>(m.to.value());
    if (!asks_vote(m) || summary(state, step.member).is_leader) out->push_back(step);
    step.input.kind = Input::kMessageAfterWait;
    if (asks_vote(m)) out->push_back(step);
}

void Schedules::add_requests(const State& state, std::uint8_t id, std::vector<Step>* out) const {
    const Core& core = member(state, id).core();
    const auto add = [&](Input::Kind kind, Id value = 0) {
        out->push_back({Step::kInput, id, {kind, value}});
    };
    if (allows(state, kReads) && core.leader() != raft::kNobody)
        add(Input::kRead, 1U + state.used[kReads]);
    if (!core.is_leader()) {
        if (allows(state, kElections)) add(Input::kTimeout);
        return;
    }
    if (allows(state, kElections)) add(Input::kWait);
    if (!bounds_.has_leases() || allows(state, kHeartbeats)) add(Input::kTimeout);
    if (allows(state, kProposals)) add(Input::kPropose, state.used[kProposals]);
    const Id change = 100 * (1U + state.used[kChanges]);
    const bool may_join = member(state, size_).core().log().last_index() == Index(0) &&
                          core.config().find(NodeId(size_)) == nullptr;
    if (allows(state, kChanges) && may_join) add(Input::kChange, change + 10 * size_);
    for (const raft::Peer& peer : core.config().peers) {
        const auto other = static_cast<Id>(peer.id.value());
        if (allows(state, kTransfers) && other != id) add(Input::kTransfer, other);
        if (!allows(state, kChanges)) continue;
        add(Input::kChange, change + other);
        if (may_join) add(Input::kChange, change + 10 * size_ + other);
        if (peer.learner) add(Input::kPromote, change + other);
    }
}

// In every membership that a member may still use.
bool Schedules::may_lose_data(const State& state, std::uint8_t id) const {
    for (std::uint8_t other = 1; other <= size_; ++other) {
        const raft::Config& config = member(state, other).core().config();
        if (config.voters() > 0 && !judges_[state.judge].tolerates(config, {NodeId(id)}))
            return false;
    }
    return true;
}

void Schedules::add_faults(const State& state, std::uint8_t id, std::vector<Step>* out) const {
    const auto add = [&](Input::Kind kind, Id value = 0) {
        out->push_back({Step::kInput, id, {kind, value}});
    };
    if (allows(state, kCrashes))
        for (Id ms = 0; ms <= (bounds_.has_leases() ? kFirstPromiseMs : 0); ms += kClockStepMs)
            add(Input::kRestart, ms);
    const bool may_roll_back = state.saved != 0 && state.saved_by == id;
    if ((!may_roll_back && !allows(state, kEmptied)) || !may_lose_data(state, id)) return;
    if (may_roll_back) add(Input::kRollBack, state.saved - 1);
    // The others do not yet know that the member that joins has run.
    if (!allows(state, kEmptied) || id > bounds_.voters + bounds_.learners) return;
    add(Input::kEmpty);
    for (Id keep = 3; keep < member(state, id).disk().entries.size(); ++keep)
        add(Input::kDamage, keep);
}

// ------------------------------------------------------------------ taking a step

Schedules::Taken Schedules::take(State* state, const Step& step,
                                 std::vector<std::string>* commands) {
    Move move{*state, commands};
    if (step.kind == Step::kStall) {
        ++state->used[kStalls];
        state->stalled |= bit(step.member);
    } else if (step.kind == Step::kInput && step.input.kind == Input::kPass) {
        ++state->used[kClockSteps];
        for (std::uint8_t id = 1; id <= size_; ++id) {
            give(move, id, step.input);
            move.commands = nullptr;
        }
    } else if (step.kind == Step::kInput) {
        give(move, step.member, step.input);
    } else if (step.kind != Step::kSave) {
        move_message(move, step);
    }
    if (step.kind == Step::kSave || step.saves_after) {
        if (commands != nullptr) commands->push_back(fmt::format("save {}", step.member));
        state->saved = 1 + members_.disk_of(state->members[step.member - 1]);
        state->saved_by = step.member;
    }
    take_forced_steps(move);
    return move.taken;
}

bool Schedules::has_no_effect(const State& state, Id message) {
    const raft::Message& m = members_.message(message);
    const Id before = state.members[m.to.value() - 1];
    if (asks_vote(m)) return false;
    const Outcome& outcome = members_.step(before, {Input::kMessage, message});
    const auto detail = static_cast<std::size_t>(detail_under_way());
    return outcome.sent.empty() && outcome.reads.empty() && !outcome.gives_up &&
           members_.summary(outcome.member).identity[detail] ==
               members_.summary(before).identity[detail];
}

void Schedules::take_forced_steps(Move& move) {
    const State& state = move.state;
    while (move.taken.is_within_bounds && !move.taken.violation) {
        if (const std::uint8_t id = next_writer(state)) {
            if (allows(state, kStalls) || may_save(state)) return;
            give(move, id, {Input::kWrite});
        } else if (state.under_way != 0 && !allows(state, kDelays) &&
                   has_no_effect(state, lists_[state.under_way].front())) {
            move_message(move, {Step::kDrop});
        } else {
            return;
        }
    }
}

void Schedules::move_message(Move& move, const Step& step) {
    Id& list = step.kind == Step::kLate ? move.state.kept : move.state.under_way;
    Messages rest = lists_[list];
    const auto at = rest.begin() + step.input.value;
    const Id id = *at;
    if (move.commands != nullptr) {
        constexpr std::array kNames{"", "deliver", "drop", "keep", "late"};
        const raft::Message& m = members_.message(id);
        const auto alike = std::count_if(rest.begin(), at, [&](Id earlier) {
            const raft::Message& e = members_.message(earlier);
            return e.from == m.from && e.to == m.to && e.type == m.type;
        });
        if (step.input.kind == Input::kMessageAfterWait)
            move.commands->push_back(
                members_.command(move.state.members[step.member - 1], step.input));
        move.commands->push_back(fmt::format("{} {}->{} {}{}", kNames.at(step.kind), m.from, m.to,
                                             message_type_name(m.type),
                                             alike > 0 ? fmt::format(" {}", alike) : ""));
    }
    if (step.kind == Step::kKeep) {
        ++move.state.used[kDelays];
        rest = lists_[move.state.kept];
        rest.push_back(id);
        move.state.kept = list_of(rest);
        return;
    }
    rest.erase(at);
    list = list_of(rest);
    if (step.kind != Step::kDrop) give(move, step.member, {step.input.kind, id});
}

void Schedules::give(Move& move, std::uint8_t id, Input input) {
    State& state = move.state;
    Id& current = state.members[id - 1];
    if (move.commands != nullptr && !input.is_message())
        move.commands->push_back(members_.command(current, input));
    if (input.kind == Input::kRead)
        state.commits_before_read.at(input.value - 1) =
            static_cast<std::uint8_t>(judges_[state.judge].commits());
    if (input.kind == Input::kRollBack) state.saved = state.saved_by = 0;
    if (input.kind == Input::kTimeout && bounds_.has_leases() && summary(state, id).is_leader)
        ++state.used[kHeartbeats];
    if (const auto limit = limit_of(input)) ++state.used[*limit];

    const Outcome& outcome = members_.step(current, input);
    const bool is_judged = summary(state, id).judged != members_.summary(outcome.member).judged ||
                           !outcome.reads.empty() || outcome.gives_up || is_start(input) ||
                           (input.is_message() && state.used[kRollbacks] > 0);
    current = outcome.member;
    if (outcome.is_refused || (outcome.stands && !allows(state, kElections)))
        move.taken.is_within_bounds = false;
    if (outcome.stands) ++state.used[kElections];
    if (!summary(state, id).is_writing) state.stalled &= static_cast<std::uint8_t>(~bit(id));
    if (!outcome.sent.empty()) {
        Messages all = lists_[state.under_way];
        all.insert(all.end(), outcome.sent.begin(), outcome.sent.end());
        state.under_way = list_of(all);
    }
    if (is_judged && !move.taken.violation) judge_once(move, id, input, outcome);
}

// Most states of the group differ only in what the invariants do not read.
void Schedules::judge_once(Move& move, std::uint8_t id, Input input, const Outcome& outcome) {
    if (!outcome.reads.empty() || outcome.gives_up || limit_of(input) == kChanges)
        return judge(move, id, input, outcome);
    State& state = move.state;
    std::array<std::uint64_t, 4 + State::kMaxMembers> read{
        state.judge, id, input.kind,
        input.is_message() ? members_.message(input.value).committed.index.value() : 0};
    for (std::uint8_t i = 0; i < size_; ++i)
        read[4 + i] = members_.summary(state.members[i]).judged;
    const std::uint64_t key = hash_of({reinterpret_cast<const char*>(&read), sizeof read});
    if (const auto known = passed_.find(key); known != passed_.end()) {
        state.judge = known->second;
        return;
    }
    judge(move, id, input, outcome);
    if (!move.taken.violation) passed_.emplace(key, state.judge);
}

void Schedules::judge(Move& move, std::uint8_t id, Input input, const Outcome& outcome) {
    State& state = move.state;
    std::array<const Core*, State::kMaxMembers> cores{};
    for (std::uint8_t i = 0; i < size_; ++i)
        cores[i] = &members_[state.members[i]].core();
    static sim::FaultModel judge;  // keeps its memory between steps
    judge = judges_[state.judge];
    if (limit_of(input) == kEmptied) judge.lost_log(NodeId(id));
    if (is_start(input)) judge.started(*cores[id - 1], input.kind == Input::kRollBack);
    if (input.is_message()) judge.received(members_.message(input.value));
    auto& violation = move.taken.violation;
    violation = check_matching(state, id);
    if (!violation) violation = judge.observe(std::span(cores).first(size_));
    for (const auto& [context, index] : outcome.reads)
        if (!violation) violation = judge.check_read(index, state.commits_before_read[context - 1]);
    if (!violation && outcome.gives_up && !judge.is_exceeded())
        violation = fmt::format("member {} takes a message or its own data for wrong", id);
    // A change of the membership can make the faulty members more than a minority.
    if (limit_of(input) == kChanges && !judge.tolerates(cores[id - 1]->config()))
        move.taken.is_within_bounds = false;
    if (judge != judges_[state.judge]) state.judge = judges_.add(judge);
}

// Two logs with the same term at an index are the same up to there.
sim::FaultModel::Violation Schedules::check_matching(const State& state, std::uint8_t id) const {
    const auto& own = member(state, id).disk().entries;
    for (std::uint8_t other = 1; other <= size_; ++other) {
        const auto& theirs = member(state, other).disk().entries;
        bool have_matched = false;
        for (std::size_t i = std::min(own.size(), theirs.size()); other != id && i-- > 1;) {
            have_matched = have_matched || own[i].term == theirs[i].term;
            if (have_matched && !are_equal(own[i], theirs[i]))
                return fmt::format("the logs of members {} and {} match, but differ at entry {}",
                                   id, other, i + 1);
        }
    }
    return {};
}

}  // namespace model
