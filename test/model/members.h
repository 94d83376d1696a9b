#pragma once
// Members: every state that a member has had in a search, and what each input did to it. A member
// is deterministic, so the real Core runs once for each state and input, however many states of the
// group contain them.

#include <boost/unordered/unordered_flat_map.hpp>
#include <string>
#include <vector>

#include "test/model/interned.h"
#include "test/model/member.h"

namespace model {

struct Input {
    enum Kind : std::uint8_t {
        kMessage,  // value: the message
        kMessageAfterWait,
        kWrite,
        kTimeout,
        kWait,
        kPass,      // value: milliseconds
        kRestart,   // value: the promise from now on
        kRollBack,  // value: the disk
        kEmpty,
        kDamage,    // value: the entries that stay
        kPropose,   // value: which proposal
        kRead,      // value: the context
        kTransfer,  // value: the target
        kChange,    // value: 100 * which change + 10 * the member that joins + the one that leaves
        kPromote,   // value: 100 * which change + the learner
        kAnnounce,  // that all members have run
    };
    Kind kind = kMessage;
    Id value = 0;

    bool is_message() const { return kind == kMessage || kind == kMessageAfterWait; }
};

struct Outcome {
    Id member = 0;
    std::vector<Id> sent;
    std::vector<raft::Effects::Read> reads;
    bool is_refused = false;  // the request was not taken
    bool stands = false;      // it has become a candidate
    bool gives_up = false;    // it has called a message malformed, or its own data diverged
};

// What the search needs of a member at every step, in one cache line.
struct Summary {
    // For each raft::Detail: equal for members that differ only in what it leaves out.
    std::array<std::uint64_t, 3> identity{};
    std::uint64_t judged = 0;  // equal for members that the invariants cannot tell apart
    bool is_writing = false;
    bool is_leader = false;
};

class Members {
  public:
    explicit Members(raft::Config founders) : founders_(std::move(founders)) {}

    // A member at its first start.
    Id add(const raft::CoreOptions& options);
    // Valid until the next call.
    const Outcome& step(Id member, Input input);
    // The command of test/model/trace.h that does the same, apart from delivering a message.
    std::string command(Id member, Input input) const;
    const Summary& summary(Id member) const { return summaries_[member]; }
    Id disk_of(Id member) { return disks_.add(members_[member].disk()); }

    const raft::Member& operator[](Id member) const { return members_[member]; }
    const raft::Message& message(Id id) const { return messages_[id]; }
    std::size_t size() const { return members_.size(); }

  private:
    Id intern(const raft::Member& member);
    raft::Durable empty_disk(raft::NodeId id) const;
    raft::ChangeRequest change_of(raft::NodeId at, Input input) const;
    raft::Reject apply(raft::Member& member, Input input) const;

    raft::Config founders_;
    Interned<raft::Member> members_;
    std::vector<Summary> summaries_;
    Interned<raft::Message> messages_;
    Interned<raft::Durable> disks_;
    boost::unordered_flat_map<std::uint64_t, Outcome> outcomes_;
};

}  // namespace model
