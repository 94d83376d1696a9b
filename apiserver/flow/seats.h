#pragma once
// Seats: the concurrency limits of API Priority and Fairness. A request executes once it has its
// seats in its priority level; until then it waits in its flow's queue. Pure.
//
// Unlike upstream, each flow has a queue of its own instead of a random hand of shared ones, levels
// lend seats immediately instead of every 10 s, and a flow gets another seat only while it holds
// fewer than are free. So one flow takes about half of a level, and a newcomer finds a seat.

#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/function.h"

namespace apiserver::flow {

class Seats {
  public:
    struct Limits {
        bool exempt = false;
        std::int64_t nominal = 0;
        std::int64_t lendable = 0;
        std::int64_t borrowable = 0;
        // Requests that may wait; 0 for a level that rejects instead.
        std::size_t per_flow = 0;
        std::size_t per_level = 0;
    };
    class Claim;
    struct Flow;
    // The flows that wait, by the seats that they hold, and then in turn.
    using Backlog = std::map<std::pair<std::int64_t, std::uint64_t>, Flow*>;
    struct Flow {
        std::string name;
        std::int64_t used = 0;
        std::size_t executing = 0;
        std::list<Claim*> waiting;
        Backlog::iterator place;  // while requests wait
    };
    // Read-only for all but Seats, except for `limits`.
    struct Level {
        Limits limits;
        std::int64_t used = 0;
        std::size_t executing = 0;
        std::size_t waiting = 0;
        std::map<std::string, Flow, std::less<>> flows;  // those that wait or execute
        Backlog backlog;
        std::uint64_t last_turn = 0;
    };
    using LevelPtr = std::shared_ptr<Level>;

    // A request's seats, or its place in a queue. It does not move, and is released before it is
    // destroyed.
    class Claim {
      public:
        bool is_waiting() const { return static_cast<bool>(on_grant_); }
        bool is_executing() const { return flow_ != nullptr && !is_waiting(); }
        std::int64_t width() const { return width_; }

      private:
        friend class Seats;
        LevelPtr level_;
        Flow* flow_ = nullptr;
        std::int64_t width_ = 0;
        std::list<Claim*>::iterator place_;
        base::UniqueFunction<void()> on_grant_;
    };
    enum class Outcome : std::uint8_t { kGranted, kQueued, kQueueFull, kConcurrencyLimit };

    // The level with this name. It has no seats at first, and exists while anybody holds it.
    LevelPtr level(const std::string& name);
    // Whether the limits may be set from a cache at `revision`: each worker has its own, and a late
    // one must not undo a change. After `revision` 0, any may.
    bool may_configure(std::int64_t revision);
    // The levels that lend to each other. Requests in a level that is left out run to their end.
    void set_levels(std::vector<LevelPtr> levels);
    // After kQueued, `on_grant` is called when the claim has its seats. It must not call Seats.
    // With `may_overfill`, only the limit on the queue of the flow applies.
    Outcome request(Claim* claim, LevelPtr level, const std::string& flow, std::int64_t width,
                    base::UniqueFunction<void()> on_grant, bool may_overfill = false);
    // Gives up the seats or the place in the queue, if the claim has any.
    void release(Claim* claim);
    // The level's nominal seats and what it can borrow at the moment.
    std::int64_t limit_of(const Level& level) const;

  private:
    static bool may_seat(const Level& level, std::int64_t limit, const Flow& flow);
    // `sign` is 1 to take the claim's seats, and -1 to return them.
    static void count(const Claim& claim, int sign);
    static void dequeue(Claim* claim);
    void grant_waiting(Level& level) const;

    std::vector<LevelPtr> levels_;
    std::map<std::string, std::weak_ptr<Level>> by_name_;
    std::int64_t configured_at_ = 0;
};

}  // namespace apiserver::flow
