#pragma once
// Measurement: what one load has counted. Each thread of the load fills one, and they are merged in
// the end. Times are since the end of the warm-up. Pure.

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "tools/coxctl/bench/latencies.h"

namespace tools::bench {

// The course of a load, in at most kMaxSlots intervals of equal length.
class Series {
  public:
    struct Slot {
        std::int64_t count = 0;   // that completed in it
        std::int64_t errors = 0;  // likewise
        Latencies latencies;      // of what was due in it
    };
    static constexpr std::size_t kMaxSlots = 200;

    // Valid until the next call, which may double the interval.
    Slot& at(Nanos time);
    void merge(Series other);
    Nanos interval() const { return interval_; }
    const std::vector<Slot>& slots() const { return slots_; }

  private:
    void double_interval();

    Nanos interval_ = std::chrono::milliseconds(100);
    std::vector<Slot> slots_;
};

// An operation that has succeeded, or an event that has arrived.
struct Outcome {
    std::string_view kind;
    // Its part of the rate, such as the keys of a batch. With 0, only its kind has its latency.
    std::int64_t count = 1;
    // It found no key, or first lost a race for one.
    bool is_miss = false;
};

struct Measurement {
    struct Kind {
        Latencies latencies;
        bool is_counted = true;
    };
    struct Errors {
        std::int64_t count = 0;
        std::string example;  // may be any bytes
    };

    // What was due before the time 0 is part of the warm-up.
    void add(const Outcome& outcome, Nanos due, Nanos now);
    // An operation that has waited for a tenth of a second or more also has a latency.
    void add_error(const base::Error& error, Nanos due, Nanos now);
    void merge(const Measurement& other);
    // For a closed loop, once: adds the requests that its stalls have held back. A stall is ten
    // times the median of its kind.
    void add_held_back();

    // Of all kinds that count.
    Latencies latencies() const;
    std::int64_t error_count() const;
    double per_second() const { return seconds > 0 ? double(count) / seconds : 0; }
    // The servers' CPU time for each that is counted, if it is known.
    std::optional<double> server_cpu_us() const;

    std::int64_t count = 0;
    std::int64_t warmup_count = 0;
    std::int64_t misses = 0;
    std::int64_t held_back = 0;
    double seconds = 0;  // until the last response, or to the end of the schedule
    std::map<std::string, Kind, std::less<>> kinds;
    std::map<std::string, Errors, std::less<>> errors;  // by their code
    Series series;
    // With a schedule: how late requests were sent, although a client was free.
    Latencies lateness;
    double client_cpu_share = 0;  // of the busiest thread: near 1, it limits the rate
    int threads = 1;
    std::optional<double> server_cpu_seconds;  // including the warm-up
    // It ended because it had written as much as it may.
    bool is_cut_short = false;
    // Cancelled after an interruption, or an error that every further request would get too.
    base::Status ending;
};

}  // namespace tools::bench
