#pragma once
// The two sides of lease reads, which lease.cc explains: what a member has promised, and what a
// leader may rely on. Parts of Core; pure. All times are milliseconds of the member's own clock.

#include <cstdint>
#include <deque>
#include <optional>
#include <utility>

namespace raft {

// A member's promises to help nobody to depose a leader. Invariants: the clock never goes back, and
// no promise ends before the time that it was given for, even if it was given before this start.
class Promises {
  public:
    // Before the clock is first set: nobody relies on a promise from before this start.
    void inherit_none();
    // `stored_ms` is the longest promise that the member may have given before this start.
    void set_clock(std::uint64_t ms, std::uint64_t stored_ms);
    void give(std::uint64_t length_ms);

    std::uint64_t now_ms() const { return now_ms_; }
    // Whether a promise from before this start may still last. So it may until the clock is set.
    bool has_inherited() const { return !inherited_until_ms_ || now_ms_ < *inherited_until_ms_; }
    bool bind() const { return has_inherited() || now_ms_ < until_ms_; }

  private:
    friend class Inspector;  // of the model check, test/model

    std::uint64_t now_ms_ = 0;
    std::uint64_t until_ms_ = 0;
    std::optional<std::uint64_t> inherited_until_ms_;
};

// A leader's lease, for one term. Invariants: the rounds of heartbeats that it remembers are
// consecutive, and were sent in their order. A lease that was given up never holds again.
class LeaderLease {
  public:
    void note_round(std::uint64_t sequence, std::uint64_t now_ms);
    // Nothing if that round is forgotten. It must have been sent.
    std::optional<std::uint64_t> sent_ms(std::uint64_t sequence) const;
    // The responses that are still under way then promise nothing.
    void forget_rounds() { rounds_.clear(); }
    // A quorum has promised that much. It may be less than before.
    void set_end(std::uint64_t ms) { until_ms_ = ms; }
    void give_up() { is_given_up_ = true; }

    bool holds(std::uint64_t now_ms) const { return !is_given_up_ && now_ms < until_ms_; }

  private:
    friend class Inspector;

    std::deque<std::pair<std::uint64_t, std::uint64_t>> rounds_;  // sequence, when it was sent
    std::uint64_t until_ms_ = 0;
    bool is_given_up_ = false;
};

}  // namespace raft
