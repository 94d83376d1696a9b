#pragma once
// Account: on whose behalf a loop is working. The thread's time is charged to the current account,
// and the account decides when its work may run, so that a server can share a loop fairly.
//
// The current account is per thread, and there is none when a handler of the loop begins. A
// coroutine keeps its account across suspend() and sleep_for(). A TaskGroup's task begins without
// one. Work without an account is never delayed.

#include <chrono>
#include <memory>
#include <utility>

#include "base/function.h"

namespace base {

// How long work may hold the loop before it should yield.
inline constexpr std::chrono::microseconds kTurnLength{1000};

// Used on one loop.
class Account {
  public:
    virtual ~Account() = default;

    virtual void charge(std::chrono::nanoseconds cpu_time) = 0;
    // Whether its work may start immediately. If not, the work goes to enqueue().
    virtual bool may_run() = 0;
    // Runs `work` in a later turn, with this account current.
    virtual void enqueue(UniqueFunction<void()> work) = 0;
};
using AccountPtr = std::shared_ptr<Account>;

const AccountPtr& current_account();
// Makes `account` current until the next call, or until the handler returns to the loop.
void charge_to(AccountPtr account);
// Whether the current account has had the loop for kTurnLength. False without an account.
bool turn_is_over();

// Makes an account current for a scope, which must not contain a co_await.
class Charging {
  public:
    explicit Charging(AccountPtr account) : outer_(current_account()) {
        charge_to(std::move(account));
    }
    ~Charging() { charge_to(std::move(outer_)); }
    Charging(const Charging&) = delete;
    Charging& operator=(const Charging&) = delete;

  private:
    AccountPtr outer_;
};

// Runs `work` with `account` current: immediately if it may, otherwise in its turn.
template <class Work>
void run_as(AccountPtr account, Work work) {
    if (account && !account->may_run()) return account->enqueue(std::move(work));
    const Charging charging(std::move(account));
    work();
}

// The CPU time that the calling thread has used.
std::chrono::nanoseconds thread_cpu_time();

}  // namespace base
