#include "tools/coxctl/bench/latencies.h"

#include <algorithm>
#include <cmath>

#include "base/check.h"

namespace tools::bench {
namespace {

// The first bucket ends at a microsecond, and each further one less than 0.5% above the last.
constexpr double kFirstBucketNs = 1000;
constexpr double kBucketsPerE = 201;

std::size_t bucket_of(Nanos latency) {
    const double ratio = std::max(1.0, double(latency.count()) / kFirstBucketNs);
    return std::size_t(std::ceil(std::log(ratio) * kBucketsPerE));
}

}  // namespace

Nanos Latencies::top_of(std::size_t bucket) const {
    const double ns = kFirstBucketNs * std::exp(double(bucket) / kBucketsPerE);
    return std::min(Nanos(std::int64_t(ns)), longest_);
}

void Latencies::add(Nanos latency, std::int64_t count) {
    const std::size_t bucket = bucket_of(latency);
    if (bucket >= buckets_.size()) buckets_.resize(bucket + 1);
    buckets_[bucket] += count;
    count_ += count;
    longest_ = std::max(longest_, latency);
}

void Latencies::merge(const Latencies& other) {
    buckets_.resize(std::max(buckets_.size(), other.buckets_.size()));
    for (std::size_t i = 0; i < other.buckets_.size(); ++i)
        buckets_[i] += other.buckets_[i];
    count_ += other.count_;
    longest_ = std::max(longest_, other.longest_);
}

std::int64_t Latencies::add_held_back(Nanos stall, Nanos interval) {
    CHECK(interval > Nanos(0));
    const std::int64_t before = count_;
    for (const auto& [wait, clients] : buckets()) {
        if (wait <= stall) continue;
        // The Nth request has `wait` - N * `interval` left, and no request takes under `interval`.
        const std::int64_t held = (wait / interval) - 1;
        for (std::int64_t done = 0; done < held;) {
            const Nanos left = wait - ((done + 1) * interval);
            const std::size_t bucket = bucket_of(left);
            const Nanos below = bucket == 0 ? Nanos(0) : top_of(bucket - 1);
            const std::int64_t alike =
                std::clamp<std::int64_t>((left - below) / interval, 1, held - done);
            add(left, alike * clients);
            done += alike;
        }
    }
    return count_ - before;
}

Nanos Latencies::percentile(double percent) const {
    auto missing = std::int64_t(std::ceil(double(count_) * percent / 100));
    std::size_t bucket = 0;
    while (bucket < buckets_.size() && (missing -= buckets_[bucket]) > 0)
        ++bucket;
    return top_of(bucket);
}

double Latencies::percentile_ms(double percent) const {
    return to_ms(percentile(percent));
}

std::vector<std::pair<Nanos, std::int64_t>> Latencies::buckets() const {
    std::vector<std::pair<Nanos, std::int64_t>> out;
    for (std::size_t i = 0; i < buckets_.size(); ++i)
        if (buckets_[i] > 0) out.emplace_back(top_of(i), buckets_[i]);
    return out;
}

}  // namespace tools::bench
