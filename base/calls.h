#pragma once
// Calls: what the coroutines of one loop wait for on another, and can give up waiting for.

#include <atomic>
#include <memory>
#include <set>

#include "base/coro.h"

namespace base {

// The loop whose run() this thread is in; null for none.
Loop* running_loop();

class Calls {
  public:
    // As suspend<Result<T>>(), but that give_up() resumes it, too: with Cancelled. What was begun
    // then goes on, and its answer is dropped.
    template <class T, class Start>
    Task<T> wait(Start start) {
        auto call = std::make_shared<CallOf<T>>();
        auto begin = [call,
                      start = std::move(start)](UniqueFunction<void(Result<T>)> resolve) mutable {
            call->resolve = std::move(resolve);
            start(UniqueFunction<void(Result<T>)>(
                [call](Result<T> result) { call->answer(std::move(result)); }));
        };
        calls_.insert(call.get());
        auto result = co_await suspend<Result<T>>(std::move(begin));
        calls_.erase(call.get());
        co_return result;
    }
    // On the loop that waits.
    void give_up() {
        for (Call* call : calls_)
            call->give_up();
    }

  private:
    struct Call {
        virtual ~Call() = default;
        virtual void give_up() = 0;
    };
    template <class T>
    struct CallOf final : Call {
        // From either loop: the first answer counts.
        void answer(Result<T> result) {
            if (answered.exchange(true)) return;
            if (home == nullptr || home == running_loop()) return resolve(std::move(result));
            // Its own queue wakes a loop more cheaply than Asio's, and once for all that is posted.
            home->post([go_on = std::move(resolve), r = std::move(result)]() mutable {
                go_on(std::move(r));
            });
        }
        void give_up() override { answer(cancelled("the caller gave up")); }

        Loop* const home = running_loop();
        UniqueFunction<void(Result<T>)> resolve;
        std::atomic<bool> answered{false};
    };

    std::set<Call*> calls_;
};

}  // namespace base
