#pragma once
// Calls: what the coroutines of one loop wait for on another, and can give up waiting for.

#include <atomic>
#include <list>
#include <memory>
#include <optional>

#include "base/activity.h"
#include "base/coro.h"

namespace base {

class Calls {
  public:
    // As suspend<Result<T>>(), but that give_up() resumes it, too: with Cancelled. What was begun
    // then goes on, and its answer is dropped.
    template <class T, class Start>
    Task<T> wait(Start start) {
        auto call = std::make_shared<CallOf<T>>();
        auto begin = [call,
                      start = std::move(start)](UniqueFunction<void(int)> resolve) mutable {
            call->resolve = std::move(resolve);
            start(UniqueFunction<void(Result<T>)>(
                [call](Result<T> result) { call->answer(std::move(result)); }));
        };
        const ActivityPause pause;
        const auto entry = calls_.insert(calls_.end(), call.get());
        co_await suspend<int>(std::move(begin));
        calls_.erase(entry);
        co_return std::move(*call->result);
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
        void answer(Result<T>&& given) {
            if (answered.exchange(true)) return;
            result.emplace(std::move(given));
            resolve(0);
        }
        void give_up() override { answer(cancelled("the caller cancelled the request")); }

        UniqueFunction<void(int)> resolve;
        std::optional<Result<T>> result;  // Asio would move it some thirty times
        std::atomic<bool> answered{false};
    };

    std::list<Call*> calls_;  // oldest first
};

}  // namespace base
