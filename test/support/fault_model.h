#pragma once
// FaultModel: what the datastore promises under which faults. The model check (test/model) and the
// simulator (test/sim) both ask it which faults they may inject, and have it judge the members
// after every step. docs/fault-model.md says the same in words.
//
// Crashes, pauses and faults of the network are unlimited. The rest has two limits:
//
// 1. The members that have lost data and have not yet caught up are a minority: tolerates().
// 2. A commit is *at risk* if a rolled-back disk lacks it or has forgotten a later term, and after
//    the history has forked. It is *exposed* once a quorum consists of members that lacked it at
//    that time, or that have backed a leader or candidate without it before they knew of it. Only
//    an exposed commit may be lost. A member that is rolled back to when it was the only voter is
//    such a quorum by itself, also for later commits.
//
// A value: it can be copied and compared, and reads the members only during a call.

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "raft/core/core.h"

namespace sim {

class FaultModel {
  public:
    // The members that run. Their IDs are below 64.
    using Members = std::span<const raft::Core* const>;
    // The promise that was broken, if any.
    using Violation = std::optional<std::string>;

    // Whether `config` keeps a quorum of intact voters if the members `also` lose data, too. Never
    // after is_exceeded(), because the members on one side of a fork will lose theirs.
    bool tolerates(const raft::Config& config, const std::set<raft::NodeId>& also = {}) const;

    // The member's log was emptied or corrupted, which it can find out.
    void lost_log(raft::NodeId id);
    // The member has started. `is_rolled_back`: on an earlier state of its disk.
    void started(const raft::Core& member, bool is_rolled_back);
    // A running member is about to get this message.
    void received(const raft::Message& message);

    // To be called after every step. Checks that each new commit extends all earlier ones, that
    // each leader has all commits of earlier terms, and that a repair restores all earlier commits.
    Violation observe(Members members);
    // How many commits there have been: a read that begins now must see them.
    std::size_t commits() const { return commits_.size(); }
    Violation check_read(raft::Index served_at, std::size_t commits_before) const;

    // Whether a commit is exposed, so that the members' histories may differ.
    bool is_exceeded() const;
    // Appends bytes that are equal for equal values.
    void describe(std::string* out) const;

    friend bool operator==(const FaultModel&, const FaultModel&) = default;

  private:
    // A set of members, as bits.
    using Set = std::uint64_t;
    // How far a disk has come. Later states compare greater.
    struct Mark {
        raft::Term term;
        raft::Index last;
        friend auto operator<=>(const Mark&, const Mark&) = default;
    };
    struct Member {
        raft::Term term;
        raft::Position durable;
        raft::Index commit;
        // Until it has come this far again, it is faulty.
        std::optional<Mark> owes;
        // A rollback has made it the only voter again, and it still is.
        bool is_alone_again = false;
        // While it is being repaired: how many commits there were when that began.
        std::optional<std::size_t> repairs_to;
        friend bool operator==(const Member&, const Member&) = default;
    };
    enum class Standing : std::uint8_t { kSafe, kAtRisk, kExposed };
    // A commit index that some member has reached. It stands for all entries up to it.
    struct Commit {
        raft::Position at;
        raft::Term made_in;
        Standing standing = Standing::kSafe;
        Set unaware = 0;   // have lacked it, or have backed a log without it
        Set informed = 0;  // have heard of it since their start
        friend bool operator==(const Commit&, const Commit&) = default;
    };

    bool extends(raft::Position later, raft::Position earlier) const;
    void put_at_risk(Commit& commit, raft::NodeId except) const;
    void note_state(const raft::Core& member);
    void note_backing(const raft::Core& member, Members members);
    Violation note_commit(const raft::Core& member, Members members);
    Violation check_repair(const raft::Core& member);
    Violation check_leader(const raft::Core& member) const;

    std::map<raft::NodeId, Member> members_;
    std::vector<Commit> commits_;  // in the order in which they were made
    // For each term with a committed entry, the entry before its first one.
    std::map<raft::Term, raft::Position> parents_;
    Mark forgotten_;  // the furthest state that a rollback has erased
    bool has_forked_ = false;
};

}  // namespace sim
