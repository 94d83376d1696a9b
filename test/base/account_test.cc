#include "base/account.h"

#include <gtest/gtest.h>

#include <thread>

#include "base/blocking.h"
#include "base/coro.h"
#include "base/memory.h"

namespace base {
namespace {

using namespace std::chrono_literals;

// Lets nothing run immediately.
struct CountingAccount final : Account, std::enable_shared_from_this<CountingAccount> {
    void charge(std::chrono::nanoseconds time) override { used += time; }
    bool may_run() override { return false; }
    void enqueue(UniqueFunction<void()> work) override {
        ++turns;
        running_loop()->post([self = shared_from_this(), run = std::move(work)]() mutable {
            charge_to(self);
            run();
        });
    }

    std::chrono::nanoseconds used{0};
    int turns = 0;
};

Awaitable<void> note_account(AccountPtr* out) {
    co_await yield();
    *out = current_account();
}

Awaitable<void> work_for(std::shared_ptr<CountingAccount> account) {
    charge_to(account);
    AccountPtr of_handler = account;
    running_loop()->post([&of_handler] { of_handler = current_account(); });
    TaskGroup tasks(*running_loop());
    AccountPtr of_task = account;
    tasks.spawn("task", note_account(&of_task));
    EXPECT_EQ(current_account(), account);
    co_await yield();
    EXPECT_EQ(current_account(), account);
    EXPECT_EQ(account->turns, 1);
    (void)co_await sleep_for(Millis(1));
    EXPECT_EQ(current_account(), account);
    while (tasks.size() > 0)
        co_await yield();
    EXPECT_EQ(of_handler, nullptr);
    EXPECT_EQ(of_task, nullptr);
}

TEST(Account, FollowsItsCoroutineAndNothingElse) {
    Loop loop("test");
    loop.start();
    run_on(loop, [] { return work_for(std::make_shared<CountingAccount>()); });
}

TEST(Account, IsChargedForComputingButNotForSleeping) {
    const auto account = std::make_shared<CountingAccount>();
    EXPECT_FALSE(turn_is_over());
    const auto began = thread_cpu_time();
    {
        const Charging charging(account);
        while (thread_cpu_time() - began < 5ms) {
        }
        EXPECT_TRUE(turn_is_over());
        std::this_thread::sleep_for(50ms);
    }
    EXPECT_GE(account->used, 4ms);
    EXPECT_LE(account->used, thread_cpu_time() - began + 2 * kTurnLength);
}

TEST(Memory, TheProcessHasAnonymousMemory) {
    EXPECT_GT(anonymous_memory_bytes(), 0U);
}

}  // namespace
}  // namespace base
