#pragma once
// StoreProbe: whether the store answers, known before anybody asks. Load balancers want to know at
// once, and often: who waits for the store's answer cannot be told from who hangs. Lives on the
// API's loop.

#include <atomic>
#include <chrono>
#include <string>

#include "apiserver/cache/object_cache.h"
#include "base/coro.h"
#include "kvstore/client.h"

namespace apiserver {

class StoreProbe {
  public:
    // Until then it may be about to have a new leader.
    static constexpr base::Millis kElection{1'500};

    // Health checks rotate over the API workers, so a worker's probe shares the state of its
    // `sequencer`, which outlives it.
    StoreProbe(kvstore::Client& store, CacheSet& caches, base::TaskGroup& tasks,
               StoreProbe* sequencer = nullptr)
        : store_(store),
          caches_(caches),
          tasks_(tasks),
          waits_since_((sequencer != nullptr ? sequencer : this)->own_waits_since_),
          is_drained_((sequencer != nullptr ? sequencer : this)->own_is_drained_) {}

    // What is wrong, "" nothing, as far as it is known; and asks the store anew. `cluster`: the
    // only one that will do, in hexadecimal, or "". A change of leader is no trouble yet.
    std::string trouble(const std::string& cluster);
    // The cluster's ID in hexadecimal. Empty until the datastore has responded.
    const std::string& cluster() const { return cluster_; }

  private:
    base::Awaitable<void> ask();

    kvstore::Client& store_;
    CacheSet& caches_;
    base::TaskGroup& tasks_;
    std::string cluster_;  // "": it has not answered yet
    // When it was asked what it has not answered since; kNever if nothing.
    static constexpr base::SteadyTime kNever = base::SteadyTime::max();
    std::atomic<base::SteadyTime> own_waits_since_ = kNever;
    std::atomic<base::SteadyTime>& waits_since_;
    std::atomic<bool> own_is_drained_ = false;
    std::atomic<bool>& is_drained_;
    bool asking_ = false;
};

}  // namespace apiserver
