#include "tools/coxctl/bench/measurement.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>

#include "base/random.h"

namespace tools::bench {
namespace {

using namespace std::chrono_literals;

TEST(Latencies, APercentileIsAtMostHalfAPercentTooHigh) {
    base::Random random(1);
    std::vector<Nanos> all;
    Latencies merged;
    for (int part = 0; part < 3; ++part) {
        Latencies latencies;
        for (int i = 0; i < 10'000; ++i)
            latencies.add(all.emplace_back(1000 + random.below(1000ULL << random.below(25))));
        merged.merge(latencies);
    }
    std::ranges::sort(all);
    for (const double percent : {0.1, 25.0, 50.0, 90.0, 99.0, 99.9}) {
        const double exact = to_ms(all.at(std::size_t(std::ceil(300 * percent)) - 1));
        EXPECT_GE(merged.percentile_ms(percent), exact) << percent;
        EXPECT_LE(merged.percentile_ms(percent), exact * 1.005) << percent;
    }
    EXPECT_EQ(merged.percentile(100), all.back());
    EXPECT_EQ(Latencies().percentile(99), 0ns);
}

// Ten clients, whose requests take a millisecond, for four seconds.
Measurement steady_load() {
    Measurement out;
    for (Nanos due = 0s; due < 4s; due += 100us)
        out.add({"put"}, due, due + 1ms);
    return out;
}

TEST(Measurement, AStallOfAClosedLoopHasItsTrueSize) {
    Measurement measured = steady_load();
    for (int client = 0; client < 10; ++client)
        measured.add({"put"}, 4s, 6s);
    EXPECT_NEAR(measured.latencies().percentile_ms(99), 1, 0.01);
    measured.add_held_back();
    // Requests were due for six seconds, and those of the last two waited until the end.
    EXPECT_NEAR(double(measured.held_back), 20'000, 200);
    EXPECT_NEAR(measured.latencies().percentile_ms(99), 1940, 19);
    EXPECT_NEAR(measured.latencies().percentile_ms(75), 500, 10);
    EXPECT_NEAR(measured.latencies().percentile_ms(50), 1, 0.01);
    EXPECT_EQ(measured.count, 40'010);
}

TEST(Measurement, ASlowKindOfOperationIsNoStall) {
    Measurement measured = steady_load();
    for (int i = 0; i < 100; ++i)
        measured.add({"range"}, 0s, 50ms);
    measured.add_held_back();
    EXPECT_EQ(measured.held_back, 0);
}

TEST(Measurement, OnlyASlowFailureHasALatency) {
    Measurement measured;
    measured.add_error(base::unavailable("refused"), 0s, 1ms);
    EXPECT_EQ(measured.latencies().count(), 0);
    measured.add_error(base::unavailable("reset"), 0s, 2ms);
    measured.add_error(base::deadline_exceeded("late"), 0s, 5s);
    EXPECT_EQ(measured.latencies().percentile(50), 5s);
    EXPECT_EQ(measured.errors.size(), 2U);
    EXPECT_EQ(measured.error_count(), 3);
    EXPECT_EQ(measured.count, 0);
}

TEST(Measurement, TheWarmUpCountsOnlyForTheCpuTime) {
    Measurement measured;
    measured.add({"put", 3}, -1ms, 1s);
    measured.add({"put", 1}, 0s, 1ms);
    measured.add({"event", 0}, 0s, 2s);
    measured.server_cpu_seconds = 4;
    EXPECT_EQ(measured.count, 1);
    EXPECT_EQ(measured.latencies().percentile(100), 1ms);
    EXPECT_EQ(measured.server_cpu_us(), 1e6);
}

TEST(Series, ALongLoadGetsLongerIntervalsAndLosesNothing) {
    Measurement measured = steady_load();
    Measurement longer;
    longer.add({"put"}, 1h, 1h + 1ms);
    measured.merge(longer);
    const auto& slots = measured.series.slots();
    EXPECT_LE(slots.size(), Series::kMaxSlots);
    EXPECT_EQ(slots.front().count, 40'000);
    EXPECT_EQ(slots.at(1h / measured.series.interval()).latencies.count(), 1);
}

}  // namespace
}  // namespace tools::bench
