#pragma once
// WatchSet: the open watches of one API loop. One timer serves all their bookmarks and timeouts,
// and another spreads events that go to many of them. It outlives every watch that has not ended.

#include <absl/container/btree_map.h>

#include <deque>
#include <functional>
#include <map>
#include <memory>

#include "apiserver/cache/cached.h"
#include "base/coro.h"

namespace apiserver {

class CacheWatch;

class WatchSet {
  public:
    // A change to a Service or an EndpointSlice goes to every node. Sending it to all at once would
    // block the loop, and cost a system call for each event and node. So only this many watches get
    // an event immediately. The others take turns, and send all that has collected by then.
    static constexpr std::size_t kImmediateWatches = 64;

    // `lag_tick` is the unit in which CacheWatch measures the time that a client is behind.
    explicit WatchSet(base::Loop& loop, base::Millis lag_tick = base::Millis(1000))
        : loop_(loop), lag_tick_(lag_tick), tasks_(loop), due_timer_(loop), turn_timer_(loop) {}

    std::size_t size() const { return due_.size(); }
    void cancel_if(const std::function<bool(const CacheWatch&)>& predicate);
    // Ends the watches that are open now with CacheWatch::hand_over(). It goes client by client,
    // so that their last frames share packets, and lets the loop serve requests in between.
    // Calls may overlap. A canceled call leaves the remaining watches open.
    base::Awaitable<void> hand_over();
    // The same in stages, for clients that can resume on another server. Go's transport dials once
    // for each request that finds no connection. So one watch of each connection ends first, and
    // the others when the client has had time to connect. Many clients are spread over a few
    // seconds. The server's own controllers and scheduler keep their watches.
    base::Awaitable<void> hand_over_in_stages();
    // Whether that would end any watch.
    bool has_remote_clients() const;
    // For coroutines that serve a watch after its request handler has returned.
    base::TaskGroup& tasks() { return tasks_; }

  private:
    friend class CacheWatch;
    // When it is due, and a unique number.
    using Place = std::pair<base::SteadyTime, std::uint64_t>;

    // Whether a selection matches the object of `event` before and after the change. Every
    // kube-proxy has the same selectors, so only the first watch with a signature evaluates them.
    struct Match {
        std::weak_ptr<const CacheEvent> event;
        bool before = false;
        bool now = false;
    };
    // Null for an empty signature. The set must outlive the result.
    std::shared_ptr<Match> share_match(std::string signature);

    // Adds a watch, for its first due time after `now`.
    void schedule(CacheWatch* watch, base::SteadyTime now);
    void remove(CacheWatch* watch);
    void arm();
    void run_due();

    // Counts a recipient of `event`.
    bool should_defer(const CacheEvent& event);
    void defer(std::weak_ptr<CacheWatch> watch);
    void run_deferred();

    base::Loop& loop_;
    base::Millis lag_tick_;
    std::map<std::string, std::weak_ptr<Match>> matches_;
    base::TaskGroup tasks_;
    absl::btree_map<Place, CacheWatch*> due_;
    std::uint64_t scheduled_ = 0;
    base::Timer due_timer_;
    base::SteadyTime armed_for_ = base::SteadyTime::max();

    std::pair<std::int64_t, const CacheEvent*> counted_event_;
    std::size_t recipients_ = 0;
    std::deque<std::weak_ptr<CacheWatch>> deferred_;
    base::Timer turn_timer_;
};

}  // namespace apiserver
