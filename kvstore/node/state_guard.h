#pragma once
// StateGuard: whether a member has data to serve, for its network clients and those in its process.
//
// A member has the state once its database has reached the cluster's at some time, and has replayed
// its log since the start. Until then it may lack any key, and the entry that enabled
// authentication. A process never loses the state, because a database error ends it, so a stream
// needs only one check. Store loop only.

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "base/function.h"
#include "base/result.h"
#include "kvstore/node/timers.h"
#include "raft/core/types.h"

namespace kvstore {

class Replica;

class StateGuard {
  public:
    // `replica` outlives it.
    StateGuard(Timers& timers, Replica& replica);

    // OK if the member has the state, and otherwise Unavailable.
    base::Status status() const;

    // Whether calls should hold() instead of failing. True until the member has the state, for at
    // most one request timeout after the start.
    bool is_holding() const { return is_holding_; }
    // Calls `resume` with OK when is_holding() ends, with or without the state. If too many calls
    // are held, it gets an error at once. Requires is_holding().
    void hold(base::UniqueFunction<void(base::Status)> resume);
    // Ends is_holding() now.
    void release();

    // Calls `serve(status())`, after hold() if it is holding.
    template <class Serve>
    void pass(Serve serve) {
        if (!is_holding_) return serve(status());
        hold([this, s = std::move(serve)](const base::Status& held) mutable {
            s(held ? status() : held);
        });
    }

    // For a member that has ended in a process that goes on: status() is `why` from now on.
    void close(const base::Error& why);
    // OK before close().
    const base::Status& check_open() const { return open_; }
    // Has close() call `end` for the watch with this ID in the hub, until forget().
    void on_close(std::int64_t watch, std::function<void(const base::Error&)> end);
    void forget(std::int64_t watch) { watches_.erase(watch); }

  private:
    void await_replay();
    void ask_leader();

    Replica& replica_;
    std::unique_ptr<Timers::Timer> deadline_;
    std::unique_ptr<Timers::Timer> retry_;
    const raft::Index committed_at_start_;
    base::Status open_;
    std::map<std::int64_t, std::function<void(const base::Error&)>> watches_;
    bool has_state_ = false;
    bool is_holding_ = true;
    std::vector<base::UniqueFunction<void(base::Status)>> held_;
    std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace kvstore
