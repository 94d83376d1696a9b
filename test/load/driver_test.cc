#include "tools/coxctl/bench/driver.h"

#include <gtest/gtest.h>

#include <atomic>

namespace tools::bench {
namespace {

using namespace std::chrono_literals;

// What all threads of a load have done.
struct Server {
    std::function<base::Millis(std::int64_t)> delay_of = [](std::int64_t) { return 0ms; };
    std::function<base::Status(std::int64_t)> outcome_of = [](std::int64_t) {
        return base::Status();
    };
    std::atomic<std::int64_t> sum_of_numbers = 0;
    std::atomic<int> in_progress = 0;
    std::atomic<int> most_in_progress = 0;
};

class FakeSession final : public Session {
  public:
    explicit FakeSession(Server& server) : server_(server) {}

    base::Task<void> open() override { co_return base::Status(); }
    base::Task<Outcome> perform(Turn turn) override {
        server_.sum_of_numbers += turn.number;
        server_.most_in_progress = std::max(server_.most_in_progress.load(), ++server_.in_progress);
        const auto end = std::chrono::steady_clock::now() + server_.delay_of(turn.number);
        (void)co_await base::yield();
        while (!is_closed_ && std::chrono::steady_clock::now() < end)
            (void)co_await base::sleep_for(1ms);
        --server_.in_progress;
        if (is_closed_) co_return base::cancelled("closed");
        CO_TRY_VOID(server_.outcome_of(turn.number));
        co_return Outcome{"get"};
    }
    bool has_room() const override { return true; }
    bool is_caught_up() const override { return true; }
    base::Awaitable<void> close() override {
        is_closed_ = true;
        co_return;
    }

  private:
    Server& server_;
    bool is_closed_ = false;
};

class Driver : public testing::Test {
  protected:
    Measurement run(const Pace& pace, std::int64_t interrupted_at = INT64_MAX) {
        return drive(
            pace, [this](Thread&) { return std::make_unique<FakeSession>(server_); },
            [=](std::int64_t count) { return count < interrupted_at; });
    }

    Server server_;
};

TEST_F(Driver, EachTurnIsTakenOnceOnAnyNumberOfThreads) {
    for (const double rate : {0.0, 1e6}) {
        server_.sum_of_numbers = 0;
        const Measurement measured =
            run({.clients = 7, .rate = rate, .operations = 1000, .timeout = 1min, .threads = 3});
        EXPECT_EQ(measured.count, 1000);
        EXPECT_EQ(server_.sum_of_numbers, 999 * 1000 / 2);
        EXPECT_LE(server_.most_in_progress, 7);
    }
}

TEST_F(Driver, AScheduleDoesNotWaitForResponses) {
    server_.delay_of = [](std::int64_t) { return 1s; };
    const Measurement measured =
        run({.clients = 1000, .rate = 1000, .duration = 100ms, .warmup = 50ms, .timeout = 1min});
    EXPECT_EQ(measured.count, 100);
    EXPECT_EQ(measured.warmup_count, 50);
    EXPECT_GT(server_.most_in_progress, 100);
}

TEST_F(Driver, WhatWaitsForAClientIsTimedFromWhenItWasDue) {
    server_.delay_of = [](std::int64_t number) { return number == 0 ? 500ms : 0ms; };
    const Measurement measured =
        run({.clients = 1, .rate = 1000, .operations = 100, .timeout = 1min});
    EXPECT_GE(measured.latencies().percentile(1), 400ms);
}

TEST_F(Driver, AStallThatBeginsInTheWarmUpCounts) {
    server_.delay_of = [](std::int64_t number) { return number == 0 ? 500ms : 0ms; };
    const Measurement measured = run({.duration = 100ms, .warmup = 100ms});
    EXPECT_GE(measured.latencies().percentile(100), 400ms);
}

TEST_F(Driver, ErrorsAreCountedUnlessEveryRequestWouldGetThem) {
    server_.outcome_of = [](std::int64_t number) -> base::Status {
        if (number == 10) return base::invalid_argument("too large");
        return number % 2 == 0 ? base::Status() : base::unavailable("no leader");
    };
    const Measurement measured = run({.operations = 100});
    EXPECT_EQ(measured.count, 5);
    EXPECT_EQ(measured.error_count(), 5);
    EXPECT_EQ(measured.ending.error().message, "too large");
}

TEST_F(Driver, AnInterruptionKeepsWhatWasMeasuredAndWhatStillWaits) {
    server_.delay_of = [](std::int64_t number) { return number == 0 ? 1h : 0h; };
    const Measurement measured = run({.clients = 2, .rate = 100, .duration = 1h, .threads = 2}, 3);
    EXPECT_GE(measured.count, 3);
    EXPECT_LT(measured.seconds, 3000);
    EXPECT_GE(measured.latencies().percentile(100), 2s);
    EXPECT_EQ(measured.ending.error().code, base::Code::kCancelled);
}

}  // namespace
}  // namespace tools::bench
