#pragma once
// Stats: what wire-mode nodes measure on the client side. Not thread-safe.
// docs/internals/cluster-benchmark.md describes the fields.

#include <chrono>
#include <cstdint>
#include <map>
#include <string>

#include "base/error.h"

namespace tools::wire {

// Counts by microseconds, rounded up to two significant digits.
struct Latencies {
    void add(std::chrono::nanoseconds duration);

    std::map<std::int64_t, std::int64_t> counts;
};

struct Stats {
    // Counts the error, unless it is Cancelled.
    void add_error(const base::Error& error);
    // One line of JSON, without its line feed. Clears the latencies and the last error.
    std::string take_report();

    // Current values.
    std::int64_t nodes = 0;
    std::int64_t pods = 0;
    std::int64_t watches = 0;
    std::int64_t watches_pending = 0;

    // Totals since the start.
    std::int64_t requests = 0;
    std::int64_t watch_events = 0;
    std::int64_t received_bytes = 0;
    std::int64_t errors = 0;
    std::int64_t rejected = 0;  // errors with status 429
    std::int64_t nodes_relisted = 0;
    std::int64_t nodes_not_ready = 0;
    std::int64_t pods_evicted = 0;

    // Since the last report.
    Latencies lease;
    Latencies call;
    Latencies list;
    Latencies startup;
    std::string last_error;
};

}  // namespace tools::wire
