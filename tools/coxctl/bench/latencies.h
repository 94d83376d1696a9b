#pragma once
// Latencies: a histogram whose size does not depend on the number of its samples. Pure.

#include <chrono>
#include <cstdint>
#include <utility>
#include <vector>

namespace tools::bench {

using Nanos = std::chrono::nanoseconds;

class Latencies {
  public:
    void add(Nanos latency, std::int64_t count = 1);
    void merge(const Latencies& other);

    // A client that waits sends nothing. For each sample above `stall`, this adds the requests that
    // its client would have sent meanwhile, one in each `interval`, with the time that was left of
    // the wait. Returns their number.
    std::int64_t add_held_back(Nanos stall, Nanos interval);

    std::int64_t count() const { return count_; }
    // The latency that `percent` of the samples do not exceed. It is up to 0.5% too high, but exact
    // for 100. It is 0 if there are none.
    Nanos percentile(double percent) const;
    double percentile_ms(double percent) const;
    // The buckets that have samples, in order: the highest latency of each, and its count.
    std::vector<std::pair<Nanos, std::int64_t>> buckets() const;

  private:
    Nanos top_of(std::size_t bucket) const;

    std::vector<std::int64_t> buckets_;
    std::int64_t count_ = 0;
    Nanos longest_{0};
};

inline double to_ms(Nanos time) {
    return std::chrono::duration<double, std::milli>(time).count();
}

inline double to_seconds(Nanos time) {
    return std::chrono::duration<double>(time).count();
}

}  // namespace tools::bench
