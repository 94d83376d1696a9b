#pragma once
// OthersCommits: what a member knows of the commits of the others, by the rules that commits.cc
// explains. A part of Core; pure.
//
// Invariants: the latest commit that it has heard of only advances, until a rival appears, whose
// commit it may be. It never comes from a member that is a rival. At most one rival is challenged
// in a tick.

#include <set>
#include <utility>

#include "raft/core/log.h"
#include "raft/core/message.h"

namespace raft {

// Whether the sender of `m` has committed an entry that differs from one that `log` has committed.
bool contradicts_commits(const Log& log, const Message& m);

class OthersCommits {
  public:
    void set_rival(NodeId member, bool is_rival);
    // `member`, which is no rival, has committed up to `position`. Returns whether that is news.
    bool hear(NodeId member, Position position);
    void forget_heard() { latest_ = {}; }
    // True once in a tick, because each challenge makes the rival send another heartbeat.
    bool take_challenge() { return !std::exchange(has_challenged_, true); }
    void tick() { has_challenged_ = false; }

    bool is_rival(NodeId member) const { return rivals_.contains(member); }
    // The latest commit that it has heard of, if that is later than `own`. Otherwise Position().
    Position heard_beyond(Position own) const;

  private:
    friend class Inspector;  // of the model check, test/model

    Position latest_;
    std::set<NodeId> rivals_;
    bool has_challenged_ = false;
};

}  // namespace raft
