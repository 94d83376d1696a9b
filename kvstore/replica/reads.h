#pragma once
// Reads: linearizable reads that wait, first for the leader's word on the index (asked for in
// batches, again when no answer comes), then until that index is applied. An answer also serves all
// earlier batches, because they began before it was requested. Pure bookkeeping.

#include <deque>
#include <map>
#include <vector>

#include "base/loop.h"
#include "kvstore/replica/replica.h"

namespace kvstore {

class Reads {
  public:
    using Callback = Replica::ReadCallback;

    explicit Reads(std::uint64_t first_context) : last_context_(first_context) {}

    // Without `awaits_apply`, it is ready as soon as the leader has answered.
    void add(base::Millis deadline, Callback done, bool awaits_apply = true);
    std::size_t size() const { return live_; }

    // The context to request an index for, if there are new reads, or if the latest request has
    // had no answer for `patience`. Otherwise 0.
    std::uint64_t next_context(base::Millis now, base::Millis patience);
    // The latest request will not be answered.
    void ask_again() { asked_at_ = base::Millis::min(); }
    void answered(std::uint64_t context, raft::Index index);

    // What may be served at `applied`.
    std::vector<Callback> take_ready(raft::Index applied);
    std::vector<Callback> take_expired(base::Millis now);
    std::vector<Callback> take_all();

  private:
    struct Waiting {
        base::Millis deadline{0};
        Callback done;
        bool awaits_apply = true;
    };
    static void expire(std::deque<Waiting>* reads, base::Millis now, std::vector<Callback>* out);

    std::uint64_t last_context_;
    std::size_t live_ = 0;
    std::deque<Waiting> unasked_;
    std::map<std::uint64_t, std::deque<Waiting>> asked_;
    base::Millis asked_at_{0};
    std::map<raft::Index, std::deque<Waiting>> confirmed_;
};

}  // namespace kvstore
