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
    // The patience with a fast datastore, which may be about to have a new leader.
    static constexpr base::Millis kElection{1'500};
    // Between probes, while the datastore has a leader and no client sends a request.
    static constexpr base::Millis kIdlePeriod{1'000};

    // Health checks rotate over the API workers, so a worker's probe shares the state of its
    // `sequencer`, which outlives it.
    StoreProbe(kvstore::Client& store, CacheSet& caches, base::TaskGroup& tasks,
               StoreProbe* sequencer = nullptr)
        : store_(store),
          caches_(caches),
          tasks_(tasks),
          state_((sequencer != nullptr ? sequencer : this)->own_state_) {}

    // What is wrong, "" nothing, as far as it is known; and asks the store anew. `cluster`: the
    // only one that will do, in hexadecimal, or "". A change of leader is no trouble yet.
    std::string trouble(const std::string& cluster);
    // Whether trouble() may be about to report a silent datastore.
    bool is_waiting() const;
    // How long the datastore may be silent: kElection plus three typical reads, at most 6 s.
    base::Millis patience() const;
    // A client depends on the datastore, so the next trouble() probes it.
    void note_request() {
        if (!state_.has_clients) state_.has_clients = true;
    }
    // The cluster's ID in hexadecimal. Empty until the datastore has responded.
    const std::string& cluster() const { return cluster_; }

  private:
    base::Awaitable<void> ask();

    kvstore::Client& store_;
    CacheSet& caches_;
    base::TaskGroup& tasks_;
    std::string cluster_;  // "": it has not answered yet
    static constexpr base::SteadyTime kNever = base::SteadyTime::max();
    struct State {
        // When it was asked what it has not answered since; kNever if nothing.
        std::atomic<base::SteadyTime> waits_since = kNever;
        std::atomic<base::Millis> typical_read = base::Millis(0);
        std::atomic<bool> is_drained = false;
        std::atomic<bool> has_clients = false;
    };
    State own_state_;
    State& state_;
    base::SteadyTime asked_at_;
    bool asking_ = false;
};

}  // namespace apiserver
