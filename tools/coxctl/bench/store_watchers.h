#pragma once
// The watches of a load on a datastore. Used on the loop of their thread.

#include <vector>

#include "tools/coxctl/bench/driver.h"
#include "tools/coxctl/bench/store_channels.h"

namespace tools::bench {

// Makes `value` begin with the time when its put was due, so that any thread can time its events.
void stamp(std::string* value, base::SteadyTime due);

// Watches of all keys of a load, which record an outcome "event" for each put that they receive. A
// stream that breaks is recorded as an error, and resumed.
class StoreWatchers {
  public:
    // Each event adds `count_of_event` to the rate.
    StoreWatchers(Thread& thread, StoreChannels& channels, std::string prefix, int count_of_event);

    // Returns once so many watches exist, which begin after `revision`.
    base::Task<void> open(int watches, std::int64_t revision);
    bool have_seen(std::int64_t revision) const;
    // After StoreChannels::close().
    base::Awaitable<void> close();

  private:
    // The revision of the last event of each watch, whose ID is its index plus 1.
    using Stream = std::vector<std::int64_t>;

    base::Awaitable<void> keep_watching(Stream* stream);
    base::Task<void> watch(Stream* stream);
    base::Status take(std::string_view response, Stream* stream);

    Thread& thread_;
    StoreChannels& channels_;
    const std::string prefix_;
    const int count_of_event_;
    const base::SteadyTime began_ = std::chrono::steady_clock::now();
    std::vector<Stream> streams_;
    std::int64_t created_ = 0;
    base::Status last_error_;
    base::TaskGroup tasks_;
};

// A watch of one key, on a stream of its own. It fails once the channels' timeout has passed.
class KeyWatch {
  public:
    explicit KeyWatch(base::Loop& loop) : deadline_(loop) {}

    // Returns once the watch exists. With a `revision` of 0, it begins now.
    base::Task<void> open(StoreChannels* channels, std::string key, std::int64_t revision);
    // Waits for the next response.
    base::Task<void> next();

  private:
    std::shared_ptr<net::GrpcClientStream> stream_;
    base::Timer deadline_;
    bool is_late_ = false;
};

}  // namespace tools::bench
