#include "tools/coxctl/bench/workload.h"

#include <gtest/gtest.h>

#include <cmath>

#include "tools/coxctl/bench/rate_search.h"

namespace tools::bench {
namespace {

constexpr int kDraws = 200'000;

TEST(Mix, OperationsComeAsOftenAsTheyWeigh) {
    const Mix mix = Mix::parse("get=90,delete=0,lock=10").value();
    EXPECT_EQ(mix.to_string(), "get=90,lock=10");
    base::Random random(1);
    int locks = 0;
    for (int i = 0; i < kDraws; ++i)
        locks += int(mix.choose(random) == Operation::kLock);
    EXPECT_NEAR(locks, kDraws / 10.0, 500);
}

TEST(Mix, WhatIsNotUnderstoodIsRejected) {
    for (const char* text : {"", "get", "get=", "get=-1", "get=0.5", "get=1,", "get=1,get=2",
                             "get=0", "got=1", "rollout=1", "get=99999999999"})
        EXPECT_FALSE(Mix::parse(text)) << text;
}

TEST(Zipf, TheFrequencyOfARankIsThatOfItsLaw) {
    for (const int count : {1, 2, 1000}) {
        std::vector<int> seen(count);
        base::Random random(1);
        for (int i = 0; i < kDraws; ++i)
            ++seen.at(choose_rank(Distribution::kZipf, count, random));
        double sum = 0;
        for (int rank = 1; rank <= count; ++rank)
            sum += std::pow(rank, -0.99);
        for (int rank = 1; rank <= count; ++rank) {
            const double expected = kDraws * std::pow(rank, -0.99) / sum;
            EXPECT_NEAR(seen[rank - 1], expected, 5 * std::sqrt(expected)) << rank;
        }
    }
}

TEST(RateSearch, ItEndsWithinFivePercentOfTheLimitWhereverThatIs) {
    for (const double limit : {0.0, 150.0, 4321.0, 9999.0, 77'000.0}) {
        RateSearch search(10'000);
        int steps = 0;
        double held = 0;
        for (auto rate = search.next(); rate && ++steps < 100; rate = search.next()) {
            search.note(*rate, *rate <= limit);
            if (*rate <= limit) held = std::max(held, *rate);
        }
        EXPECT_LE(steps, 12) << limit;
        EXPECT_GE(held, 0.95 * limit);
    }
    EXPECT_FALSE(RateSearch(0).next());
}

}  // namespace
}  // namespace tools::bench
