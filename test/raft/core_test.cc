// What the traces (trace_test.cc) do not show of the core: when effects come, and what is kept.

#include "raft/core/core.h"

#include <gtest/gtest.h>

namespace raft {
namespace {

struct KeptEntries final : EntrySource {
    std::vector<Entry> entries;
    int reads = 0;
    std::vector<Entry> read(Index from, Index to, std::size_t) override {
        ++reads;
        return {entries.begin() + static_cast<std::ptrdiff_t>(from.value()) - 1,
                entries.begin() + static_cast<std::ptrdiff_t>(to.value())};
    }
};

Config three() {
    Config config;
    for (std::uint64_t id = 1; id <= 3; ++id)
        config.peers.push_back({NodeId(id)});
    return config;
}

Entry membership(std::uint64_t index, std::uint64_t term, const Config& config) {
    return {Term(term), Index(index), EntryType::kConfig,
            std::make_shared<const std::string>(encode(ConfigEntry{{}, config}))};
}

// Member 2, to which 1 or 3 speak.
struct Follower {
    explicit Follower(std::optional<Term> damaged_in = {}) {
        RecoveredLog log;
        log.base_config = three();
        CoreOptions options;
        options.id = NodeId(2);
        core = std::make_unique<Core>(
            options, Recovered{{Term(3), kNobody}, log, Index(0), Index(0), damaged_in}, source);
        for (auto e = core->take(); e.ticket != 0; e = core->take())
            core->storage_done(e.ticket);
    }
    Effects hear(Message m, std::uint64_t from, Term term) {
        m.from = NodeId(from);
        m.to = NodeId(2);
        m.term = term;
        core->step(std::move(m));
        return core->take();
    }

    KeptEntries source;
    std::unique_ptr<Core> core;
};

// An entry is written, replaced, and comes back while the first write is still under way: the disk
// has yet to write what was there in between.
TEST(Core, AnEntryThatCameBackIsNotDurableBeforeItsLastWrite) {
    Follower member;
    const auto append = [&](std::uint64_t from, std::uint64_t term, std::vector<Entry> entries) {
        Message m;
        m.type = MessageType::kAppend;
        m.commit = Index(entries.size() == 2 ? 2 : 0);
        m.entries = std::move(entries);
        return member.hear(std::move(m), from, Term(term)).ticket;
    };
    const auto entry = [](std::uint64_t index, std::uint64_t term) {
        return Entry{Term(term), Index(index), EntryType::kData,
                     std::make_shared<const std::string>("x")};
    };
    const auto first = append(1, 4, {entry(1, 4)});
    const auto second = append(3, 5, {entry(1, 5)});
    const auto third = append(1, 6, {entry(1, 4), entry(2, 6)});
    for (const auto ticket : {first, second}) {
        member.core->storage_done(ticket);
        EXPECT_EQ(member.core->log().stable(), Index(0));
        EXPECT_TRUE(member.core->take().committed.empty());
    }
    member.core->storage_done(third);
    EXPECT_EQ(member.core->log().stable(), Index(2));
    EXPECT_EQ(member.core->take().committed.size(), 2U);
}

// A damaged member gets its vote back when what repairs it is on its disk, not before.
TEST(Core, ASnapshotGivesTheVoteBackWhenItIsInstalled) {
    Follower member(Term(3));
    ASSERT_TRUE(member.core->repairing());
    Message snapshot;
    snapshot.type = MessageType::kSnapshot;
    snapshot.log_term = member.core->term() + 1;
    snapshot.index = Index(49);
    snapshot.committed = {snapshot.index, snapshot.log_term};
    snapshot.committed_from = snapshot.index;
    snapshot.repair = member.core->make(MessageType::kAppendResponse, NodeId(3)).repair;
    snapshot.payload = std::make_shared<const std::string>(encode(ConfigEntry{{}, three()}));
    const Effects effects = member.hear(snapshot, 3, snapshot.log_term);
    ASSERT_TRUE(effects.install);
    EXPECT_FALSE(effects.repaired);
    EXPECT_TRUE(member.core->repairing());
    member.core->storage_done(effects.ticket);
    EXPECT_TRUE(member.core->take().repaired);
    EXPECT_FALSE(member.core->repairing());
}

// Its directory was emptied: without its acknowledgements it must not choose a leader.
TEST(Core, AMemberWithoutALogThatHasRunBeforeHasNoVote) {
    Follower member;
    Message vote;
    vote.type = MessageType::kVote;
    vote.index = Index(7);
    vote.log_term = Term(3);
    vote.has_run = true;
    const Effects effects = member.hear(vote, 1, Term(5));
    EXPECT_EQ(effects.damaged_in, Term(5));
    EXPECT_EQ(effects.hard_state, (HardState{Term(5), kNobody}));
    EXPECT_TRUE(member.core->repairing());
    member.core->storage_done(effects.ticket);
    EXPECT_TRUE(member.core->take().messages.at(0).reject);
    const Effects after = member.hear(vote, 1, Term(7));
    EXPECT_EQ(after.damaged_in, std::nullopt);
    EXPECT_EQ(after.hard_state, (HardState{Term(7), kNobody}));
    member.core->storage_done(after.ticket);
    const auto answers = member.core->take().messages;
    ASSERT_EQ(answers.size(), 1U);
    EXPECT_TRUE(answers[0].reject);
}

TEST(Core, ANewMemberHasItsVote) {
    Follower member;
    Message vote;
    vote.type = MessageType::kVote;
    vote.index = Index(7);
    vote.log_term = Term(3);
    EXPECT_EQ(member.hear(vote, 1, Term(5)).hard_state, (HardState{Term(5), NodeId(1)}));
    EXPECT_FALSE(member.core->repairing());
}

// The driver has to talk to the members that it names.
TEST(Core, AMembershipThatReplacesOneAtTheSameIndexIsTold) {
    Follower member;
    Message append;
    append.type = MessageType::kAppend;
    Config other = three();
    other.peers[0].context = "here";
    append.entries = {membership(1, 3, other)};
    EXPECT_TRUE(member.hear(append, 1, Term(3)).config_changed);
    other.peers[0].context = "elsewhere";
    append.entries = {membership(1, 4, other)};
    EXPECT_TRUE(member.hear(append, 3, Term(4)).config_changed);
    EXPECT_EQ(member.core->config(), other);
}

// What a member without a log of its own would answer that stores everything at once.
std::optional<Message> agree(const Message& m) {
    Message out;
    out.from = m.to;
    out.to = m.from;
    out.term = m.term;
    if (m.type == MessageType::kHeartbeat) {
        out.type = MessageType::kHeartbeatResponse;
        out.context = m.context;
    } else if (m.type == MessageType::kAppend) {
        out.type = MessageType::kAppendResponse;
        out.index = m.index + m.entries.size();
    } else if (m.type == MessageType::kPreVote) {
        out.type = MessageType::kPreVoteResponse;
    } else if (m.type == MessageType::kVote) {
        out.type = MessageType::kVoteResponse;
    } else {
        return std::nullopt;
    }
    return out;
}

// Reads ask for rounds of heartbeats, so that none is ever due by the clock.
TEST(Core, ALeaderThatIsReadFromWithoutPausePromotesWhoJoins) {
    KeptEntries source;
    RecoveredLog log;
    log.base_config.peers = {{NodeId(1)}};
    CoreOptions options;
    options.id = NodeId(1);
    Core core(options, Recovered{{Term(1), kNobody}, log, Index(0), Index(0)}, source);
    const auto pass = [&](int ticks) {
        for (int i = 1; i <= ticks; ++i) {
            core.tick();
            if (core.is_leader()) core.read_index(static_cast<std::uint64_t>(i));
            while (core.has_effects()) {
                Effects e = core.take();
                if (!e.committed.empty()) core.applied(e.committed.back().index);
                if (e.ticket != 0) core.storage_done(e.ticket);
                for (const Message& m : e.messages)
                    if (auto answer = agree(m)) core.step(std::move(*answer));
            }
        }
    };
    pass(100);
    ASSERT_TRUE(core.is_leader());
    ASSERT_EQ(core.propose_config({{}, {{ChangeKind::kAddVoter, {NodeId(2)}}}}, 1), Reject::kNone);
    EXPECT_FALSE(core.config().is_voter(NodeId(2)));
    pass(100);
    EXPECT_TRUE(core.config().is_voter(NodeId(2)));
}

TEST(Core, OnALongLinkAReadWaitsAtMostOneTickForItsRound) {
    Follower member;
    Core& core = *member.core;
    for (int i = 0; i < 100; ++i) {
        core.tick();
        while (core.has_effects()) {
            Effects e = core.take();
            if (e.ticket != 0) core.storage_done(e.ticket);
            for (const Message& m : e.messages)
                if (auto answer = agree(m)) core.step(std::move(*answer));
        }
    }
    ASSERT_TRUE(core.is_leader());
    const auto sent_rounds = [&] { return core.take().messages.size() / 2; };
    for (std::uint64_t context = 1; context <= 10; ++context)
        core.read_index(context);
    EXPECT_EQ(sent_rounds(), 4U);
    core.tick();
    EXPECT_EQ(sent_rounds(), 1U);
    core.tick();
    EXPECT_EQ(sent_rounds(), 0U);
    core.read_index(11);
    core.read_index(12);
    EXPECT_EQ(sent_rounds(), 1U);
}

TEST(Log, WhatWaitsToBeAppliedIsReadBackRatherThanKeptInMemoryWithoutBound) {
    constexpr std::size_t kBytes = 10'000;
    KeptEntries source;
    Log log({}, source);
    const auto is_cached = [&](std::uint64_t index) {
        const int before = source.reads;
        log.slice(Index(index), Index(index), 1);
        return source.reads == before;
    };
    for (std::uint64_t i = 1; i <= 100; ++i) {
        source.entries.push_back({Term(1), Index(i), EntryType::kData,
                                  std::make_shared<const std::string>(std::string(1000, 'x'))});
        log.append({source.entries.back()});
    }
    log.evict(Index(0), kBytes);
    EXPECT_TRUE(is_cached(1));  // not durable yet
    log.stable_to({Index(100), Term(1)});
    log.evict(Index(0), kBytes);
    EXPECT_FALSE(is_cached(50));
    EXPECT_TRUE(is_cached(70));
    log.evict(Index(100), kBytes);
    EXPECT_FALSE(is_cached(80));
    EXPECT_TRUE(is_cached(100));
}

}  // namespace
}  // namespace raft
