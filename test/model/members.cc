#include "test/model/members.h"

#include <fmt/format.h>

#include "raft/transport/wire.h"
#include "test/model/inspector.h"

namespace model {

using raft::ChangeKind;
using raft::NodeId;
using raft::Reject;

namespace {

std::string text_of(Id proposal) {
    return std::string(1, static_cast<char>('a' + proposal));
}

std::string words_of(const raft::ChangeRequest& request) {
    constexpr std::array kNames{"add-voter", "add-learner", "promote", "remove", "update"};
    std::string out;
    for (const raft::ConfigChange& change : request.changes)
        out +=
            fmt::format(" {} {}", kNames.at(static_cast<std::size_t>(change.kind)), change.peer.id);
    return out;
}

}  // namespace

raft::Durable Members::empty_disk(NodeId id) const {
    return founders_.find(id) != nullptr ? raft::Durable::founding(founders_) : raft::Durable();
}

Id Members::intern(const raft::Member& member) {
    const Id id = members_.add(member);
    if (id < summaries_.size()) return id;
    const raft::Core& core = member.core();
    Summary summary{.is_writing = member.is_writing(), .is_leader = core.is_leader()};
    for (std::size_t detail = 0; detail < summary.identity.size(); ++detail) {
        std::string description;
        member.describe(&description, static_cast<raft::Detail>(detail));
        summary.identity.at(detail) = hash_of(description);
    }
    const raft::Log& log = core.log();
    std::string judged =
        fmt::format("{} {} {} {} {} {} {} {} {}", core.term(), core.hard_state().vote,
                    core.leader(), core.role() == raft::Role::kCandidate, core.repairing(),
                    log.commit(), log.stable(), log.last_index(), log.last_term());
    member.disk().describe(&judged);
    summary.judged = hash_of(judged);
    summaries_.push_back(summary);
    return id;
}

Id Members::add(const raft::CoreOptions& options) {
    raft::Member member(options, empty_disk(options.id));
    while (member.core().has_effects())
        member.carry_out();
    return intern(member);
}

raft::ChangeRequest Members::change_of(NodeId at, Input input) const {
    raft::ChangeRequest out{{at, 1 + input.value / 100}, {}};
    const auto add = [&](ChangeKind kind, std::uint64_t id) {
        if (id != 0) out.changes.push_back({kind, {NodeId(id), false, ""}});
    };
    if (input.kind == Input::kAnnounce) {
        for (const raft::Peer& peer : founders_.peers)
            add(ChangeKind::kUpdate, peer.id.value());
    } else if (input.kind == Input::kPromote) {
        add(ChangeKind::kPromote, input.value % 10);
    } else {
        add(ChangeKind::kAddVoter, input.value / 10 % 10);
        add(ChangeKind::kRemove, input.value % 10);
    }
    return out;
}

Reject Members::apply(raft::Member& member, Input input) const {
    raft::Core& core = member.core();
    switch (input.kind) {
        case Input::kMessageAfterWait:
            raft::Inspector::wait(core);
            [[fallthrough]];
        case Input::kMessage:
            core.step(messages_[input.value]);
            break;
        case Input::kWrite:
            member.finish_write();
            break;
        case Input::kTimeout:
            raft::Inspector::fire_timer(core);
            break;
        case Input::kWait:
            raft::Inspector::wait(core);
            break;
        case Input::kPass:
            member.pass(input.value);
            break;
        case Input::kRestart:
            set_promise(member.options(), input.value);
            member.restart();
            break;
        case Input::kRollBack:
            member.start(disks_[input.value]);
            break;
        case Input::kEmpty:
            member.start(empty_disk(core.id()));
            break;
        case Input::kDamage:
            member.start(member.disk().cut(input.value, true));
            break;
        case Input::kPropose:
            return core.propose(std::make_shared<const std::string>(text_of(input.value)), 0);
        case Input::kRead:
            return core.read_index(input.value);
        case Input::kTransfer:
            return core.transfer(NodeId(input.value));
        case Input::kChange:
        case Input::kPromote:
        case Input::kAnnounce:
            return core.propose_config(change_of(core.id(), input), 0);
    }
    return Reject::kNone;
}

std::string Members::command(Id member, Input input) const {
    const NodeId id = members_[member].core().id();
    switch (input.kind) {
        case Input::kMessage:
            break;
        case Input::kWrite:
            return fmt::format("write {}", id);
        case Input::kTimeout:
            return fmt::format("timeout {}", id);
        case Input::kWait:
        case Input::kMessageAfterWait:
            return fmt::format("wait {}", id);
        case Input::kPass:
            return fmt::format("pass {}", input.value);
        case Input::kRestart:
            return fmt::format("restart {} promise {}", id, input.value);
        case Input::kRollBack:
            return fmt::format("roll-back {}", id);
        case Input::kEmpty:
            return fmt::format("empty {}", id);
        case Input::kDamage:
            return fmt::format("damage {} {}", id, input.value);
        case Input::kPropose:
            return fmt::format("propose {} {}", id, text_of(input.value));
        case Input::kRead:
            return fmt::format("read {} {}", id, input.value);
        case Input::kTransfer:
            return fmt::format("transfer {} {}", id, input.value);
        case Input::kChange:
        case Input::kPromote:
        case Input::kAnnounce:
            return fmt::format("change {}{}", id, words_of(change_of(id, input)));
    }
    return {};
}

const Outcome& Members::step(Id id, Input input) {
    CHECK(input.value < 1U << 28U);
    const std::uint64_t key = std::uint64_t{id} << 32U | input.value << 4U | input.kind;
    if (const auto known = outcomes_.find(key); known != outcomes_.end()) return known->second;
    const raft::Core& before = members_[id].core();
    raft::Member member(members_[id]);
    Outcome out;
    out.is_refused = apply(member, input) != Reject::kNone;
    const raft::Core& core = member.core();
    out.stands = core.role() != raft::Role::kFollower && core.term() > before.term();
    out.gives_up = core.counters().malformed > before.counters().malformed;
    while (core.has_effects()) {
        const raft::Effects effects = member.carry_out();
        out.gives_up = out.gives_up || effects.diverged;
        out.reads.insert(out.reads.end(), effects.reads.begin(), effects.reads.end());
        for (const raft::Message& message : effects.messages)
            out.sent.push_back(messages_.add(message, encode_message(message)));
    }
    out.member = intern(member);
    return outcomes_.emplace(key, std::move(out)).first->second;
}

}  // namespace model
