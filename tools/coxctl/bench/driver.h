#pragma once
// The load generator. It decides when each operation is due, on threads of its own, and counts the
// outcomes. What an operation is, and which servers it goes to, is up to a Session.

#include <atomic>
#include <functional>
#include <memory>

#include "base/coro.h"
#include "tools/coxctl/bench/measurement.h"

namespace tools::bench {

struct Pace {
    // The most operations in progress.
    int clients = 1;
    // Operations a second, which are due at equal intervals whatever the servers do. With 0, the
    // loop is closed: an operation is due when its client has finished the last one.
    double rate = 0;
    // The load has so many operations. With 0, it lasts for `warmup` and then `duration`.
    std::int64_t operations = 0;
    base::Millis duration{0};
    base::Millis warmup{0};
    // An operation that has found no free client for so long fails.
    base::Millis timeout{5000};
    int threads = 1;  // at most `clients` are used
};

struct Turn {
    std::int64_t number = 0;  // each once, from 0
    base::SteadyTime due;
};

// One thread of the load, as its Session sees it. Used on its loop.
class Thread {
  public:
    virtual ~Thread() = default;
    virtual base::Loop& loop() = 0;
    // This thread's part of `total`, such as that of all watchers.
    virtual int share_of(int total) const = 0;
    // For what happens beside the operations, such as the events of a watch.
    virtual void record(const Outcome& outcome, base::SteadyTime due) = 0;
    // InvalidArgument, PermissionDenied, Unauthenticated and Unimplemented end the load.
    virtual void record(const base::Error& error, base::SteadyTime due) = 0;
};

// One thread's connections. Created, used and destroyed on its loop.
class Session {
  public:
    virtual ~Session() = default;
    // Connects, which is not measured. An error ends the load.
    virtual base::Task<void> open() = 0;
    // Called for many turns at a time. Errors are recorded as by Thread::record().
    virtual base::Task<Outcome> perform(Turn turn) = 0;
    // False once the load has written as much as it may.
    virtual bool has_room() const = 0;
    // After the last operation of all threads: whether its watchers have all events.
    virtual bool is_caught_up() const = 0;
    // Fails what is in progress, and waits for its own tasks.
    virtual base::Awaitable<void> close() = 0;
};

// For what the sessions of all threads share.
inline void raise_to(std::atomic<std::int64_t>* highest, std::int64_t value) {
    for (auto last = highest->load();
         last < value && !highest->compare_exchange_weak(last, value);) {
    }
}

// Called once on each thread, which outlives the result.
using MakeSession = std::function<std::unique_ptr<Session>(Thread&)>;

// Blocks until the load has ended. `on_progress` gets the count so far, ten times a second on the
// calling thread, and interrupts the load by returning false. Operations in progress then have two
// more seconds.
Measurement drive(const Pace& pace, const MakeSession& make_session,
                  const std::function<bool(std::int64_t)>& on_progress);

bool is_generator_optimized();

}  // namespace tools::bench
