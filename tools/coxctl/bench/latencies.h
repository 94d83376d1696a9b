#pragma once
// A histogram of latencies, whose size does not depend on their number. Pure.

#include <algorithm>
#include <chrono>
#include <cmath>
#include <cstdint>
#include <vector>

namespace tools::bench {

class Latencies {
  public:
    void add(std::chrono::nanoseconds latency) {
        const double ns = std::max(1.0, double(latency.count()));
        const auto bucket = std::size_t(std::ceil(std::log(ns) * kBucketsPerE));
        if (bucket >= buckets_.size()) buckets_.resize(bucket + 1);
        ++buckets_[bucket];
        ++count_;
        longest_ns_ = std::max(longest_ns_, ns);
    }

    std::int64_t count() const { return count_; }

    // The latency, in milliseconds, that `percent` of them do not exceed. It is up to 1% too high,
    // but exact for 100. It is 0 if there are none.
    double percentile_ms(double percent) const {
        auto missing = std::int64_t(std::ceil(double(count_) * percent / 100));
        std::size_t bucket = 0;
        while (bucket < buckets_.size() && (missing -= buckets_[bucket]) > 0)
            ++bucket;
        return std::min(std::exp(double(bucket) / kBucketsPerE), longest_ns_) / 1e6;
    }

  private:
    static constexpr double kBucketsPerE = 101;  // each is less than 1% wider than the one before

    std::vector<std::int64_t> buckets_;
    std::int64_t count_ = 0;
    double longest_ns_ = 0;
};

}  // namespace tools::bench
