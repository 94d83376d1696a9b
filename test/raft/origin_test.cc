// Logs of different origins, at one member. The simulator runs whole clusters through the same.

#include <gtest/gtest.h>

#include "raft/core/core.h"

namespace raft {
namespace {

constexpr Origin kOurs{100};
constexpr Origin kTheirs{200};

Config members_up_to(std::uint64_t last) {
    Config config;
    for (std::uint64_t id = 1; id <= last; ++id)
        config.peers.push_back({.id = NodeId(id), .started = true});
    return config;
}

Entry origin_entry(Origin origin) {
    const ConfigEntry entry{{kNobody, origin.value()}, members_up_to(3)};
    return {Term(2), Index(2), EntryType::kConfig,
            std::make_shared<const std::string>(encode(entry))};
}

// Member 1, whose log is at first compacted up to `base`.
struct OriginMember final : EntrySource {
    explicit OriginMember(std::uint64_t voters, Position base = {Index(1), Term(1)},
                          Origin stored = kUnnamedOrigin)
        : core(CoreOptions{.id = NodeId(1), .origin = kOurs},
               Recovered{.hard = {base.term, kNobody},
                         .log = {base, members_up_to(voters), base.index, {}, {}},
                         .commit = base.index,
                         .applied = base.index,
                         .origin = stored},
               *this) {}
    std::vector<Entry> read(Index, Index, std::size_t) override { return {}; }

    // Completes all writes, and returns the sum of the effects that the tests look at.
    Effects settle() {
        Effects all;
        while (core.has_effects()) {
            const Effects effects = core.take();
            all.messages.insert(all.messages.end(), effects.messages.begin(),
                                effects.messages.end());
            all.diverged = all.diverged || effects.diverged;
            if (effects.origin) all.origin = effects.origin;
            core.storage_done(effects.ticket);
        }
        return all;
    }
    Effects hear(Message m) {
        m.from = NodeId(2);
        m.to = NodeId(1);
        m.term = Term(5);
        core.step(std::move(m));
        return settle();
    }

    Core core;
};

Message append_after(Position previous, Origin origin, std::vector<Entry> entries = {}) {
    return {.type = MessageType::kAppend,
            .index = previous.index,
            .log_term = previous.term,
            .entries = std::move(entries),
            .origin = origin};
}

TEST(Origin, AFounderThatStartedEmptyDoesNotContinueTheRealLog) {
    OriginMember founder(1);
    founder.core.tick();
    EXPECT_EQ(founder.settle().origin, kOurs);
    Message append = append_after(founder.core.log().last(), kTheirs);
    append.has_run = true;
    const Effects effects = founder.hear(append);
    EXPECT_TRUE(effects.diverged);
    EXPECT_TRUE(effects.messages.empty());
}

TEST(Origin, OnlyALeaderThatHasSeenTheMemberRunMakesItDiscardItsData) {
    for (const auto type : {MessageType::kPreVote, MessageType::kVote, MessageType::kHeartbeat}) {
        OriginMember survivor(3, {Index(50), Term(2)}, kOurs);
        const Effects effects = survivor.hear({.type = type,
                                               .index = Index(90),
                                               .log_term = Term(4),
                                               .has_run = type != MessageType::kHeartbeat,
                                               .origin = kTheirs});
        EXPECT_FALSE(effects.diverged);
        EXPECT_TRUE(effects.messages.empty());
        EXPECT_EQ(survivor.core.term(), Term(2));
    }
}

TEST(Origin, AnUncommittedOriginIsReplacedEvenAtTheSameIndexAndTerm) {
    OriginMember member(3);
    const Position first{Index(1), Term(1)};
    EXPECT_EQ(member.hear(append_after(first, kOurs, {origin_entry(kOurs)})).origin, kOurs);
    EXPECT_TRUE(member.hear(append_after({Index(2), Term(2)}, kTheirs)).messages.at(0).reject);
    EXPECT_EQ(member.hear(append_after(first, kTheirs, {origin_entry(kTheirs)})).origin, kTheirs);
}

TEST(Origin, ALeaderOfAnEarlierReleaseIsFollowed) {
    const Position base{Index(50), Term(2)};
    OriginMember member(3, base, kOurs);
    EXPECT_FALSE(member.hear(append_after(base, Origin())).messages.at(0).reject);
    EXPECT_EQ(member.core.origin(), kOurs);
}

TEST(Origin, AnUnknownOriginIsLearnedFromTheLeader) {
    const Position base{Index(50), Term(2)};
    OriginMember member(3, base, Origin());
    EXPECT_EQ(member.hear(append_after(base, kTheirs)).origin, kTheirs);
}

// After a rollback, the earlier release has rebuilt one of the two members from a snapshot.
TEST(Origin, AnUnnamedOriginIsNoConflictBetweenMembersThatKnowEachOther) {
    const Position base{Index(50), Term(2)};
    for (const auto& [own, leaders] :
         {std::pair(kUnnamedOrigin, kOurs), std::pair(kOurs, kUnnamedOrigin)}) {
        OriginMember member(3, base, own);
        Message append = append_after(base, leaders);
        append.has_run = true;
        EXPECT_FALSE(member.hear(append).messages.at(0).reject);
        EXPECT_EQ(member.core.origin(), kOurs);
    }
    OriginMember founder(1, base, kOurs);
    Message append = append_after(base, kUnnamedOrigin);
    append.has_run = true;
    EXPECT_TRUE(founder.hear(append).diverged);
}

// Both logs are from an earlier release, so only their terms tell them apart.
TEST(Origin, ALeaderThatContradictsCommittedEntriesProvesDivergence) {
    OriginMember member(3);
    const Position first{Index(1), Term(1)};
    Message append = append_after(first, kUnnamedOrigin, {{Term(2), Index(2)}});
    append.commit = Index(2);
    EXPECT_FALSE(member.hear(append).diverged);
    Message rival{.type = MessageType::kHeartbeat, .has_run = true};
    rival.committed = {Index(2), Term(3)};
    const Effects challenged = member.hear(rival);
    EXPECT_FALSE(challenged.diverged);
    rival.type = MessageType::kReadIndexResponse;
    rival.context = challenged.messages.at(0).context;
    EXPECT_TRUE(member.hear(rival).diverged);
}

// So that its former followers take neither its responses nor its entries for the first leader's.
TEST(Origin, AFounderThatStartedEmptyLeadsInAnotherTerm) {
    OriginMember founder(1);
    founder.core.tick();
    founder.settle();
    EXPECT_EQ(founder.core.term(), Term(1'000'000 + kOurs.value()));
}

// The other would hand the leadership straight back.
TEST(LostState, ALeaderThatIsLowOnSpaceDoesNotHandOverToMembersWithoutState) {
    OriginMember member(3, {Index(5), Term(2)});
    Core& core = member.core;
    const auto all_say = [&](Message m) {
        for (const std::uint64_t from : {2, 3}) {
            m.from = NodeId(from);
            m.to = NodeId(1);
            m.term = Term(1'000'000 + kOurs.value());
            core.step(m);
            member.settle();
        }
    };
    while (core.role() != Role::kPreCandidate)
        core.tick();
    all_say({.type = MessageType::kPreVoteResponse});
    all_say({.type = MessageType::kVoteResponse});
    core.set_low_space(true);
    for (const bool lacks_state : {true, false}) {
        all_say({.type = MessageType::kHeartbeatResponse, .lacks_state = lacks_state});
        for (int i = 0; i < 10; ++i)
            core.tick();
        EXPECT_EQ(core.transferee() == kNobody, lacks_state);
    }
}

}  // namespace
}  // namespace raft
