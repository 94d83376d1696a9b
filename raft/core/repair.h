#pragma once
// Repair: the state of a member that has lost data, by the rule that repair.cc explains. A part of
// Core; pure.
//
//     sound ──begin()──► unconfirmed ──confirm()──► confirmed ──end()──► sound
//
// Invariants: one repair lasts at a time, and only a confirmed one ends, unless it is withdrawn.
// The driver is told of each beginning and each end.

#include <optional>
#include <utility>

#include "raft/core/types.h"

namespace raft {

class Repair {
  public:
    // With a term, it continues the repair of an earlier start, which must be confirmed again.
    explicit Repair(std::optional<Term> damaged_in) : damaged_in_(damaged_in) {}

    // The member may have lost what it acknowledged in terms up to `term`. Only while it is sound.
    // `witness` is the leader whose word is the only reason, or kNobody.
    void begin(Term term, NodeId witness);
    // Ends an unconfirmed repair if `rival` is its witness. Returns whether it did.
    bool withdraw(NodeId rival);
    // A current leader had committed up to `index`. Requires awaits_confirmation().
    void confirm(Index index);
    // Requires may_end() for the same index.
    void end(Index stored);

    // The term of begin(), for as long as the repair lasts.
    std::optional<Term> damaged_in() const { return damaged_in_; }
    bool awaits_confirmation() const { return damaged_in_ && !ends_at_; }
    // The member's log is committed and durable up to `stored`.
    bool may_end(Index stored) const { return ends_at_ && stored >= *ends_at_; }

    // For Effects::damaged_in and Effects::repaired. Each is returned once.
    bool has_news() const { return has_begun_ || has_ended_; }
    std::optional<Term> take_beginning() {
        return std::exchange(has_begun_, false) ? damaged_in_ : std::nullopt;
    }
    bool take_end() { return std::exchange(has_ended_, false); }

  private:
    friend class Inspector;  // of the model check, test/model

    std::optional<Term> damaged_in_;
    std::optional<Index> ends_at_;  // only with `damaged_in_`
    NodeId witness_;                // only while it awaits confirmation
    bool has_begun_ = false;
    bool has_ended_ = false;
};

}  // namespace raft
