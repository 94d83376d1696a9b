#pragma once
// Runs a task on the API loop on behalf of a coroutine on any loop.

#include <boost/asio/co_spawn.hpp>

#include "base/calls.h"

namespace apiserver {

// Runs `task` on the API loop and answers what it does. There is an answer in every case, so that
// nobody waits for ever.
template <class T>
base::Awaitable<void> run_and_answer(base::Task<T> task,
                                     base::UniqueFunction<void(base::Result<T>)> answer) {
    base::Result<T> result = base::internal_error("the call did not run");
    try {
        result = co_await std::move(task);
    } catch (const std::exception& e) {
        result = base::internal_error(e.what());
    }
    answer(std::move(result));
}

// `make` is called on the API loop and answers the task to run there.
template <class T, class Make>
base::Task<T> on_api_loop(base::Loop* api_loop, Make make, base::Calls* calls) {
    auto start = [api_loop, make = std::move(make)](
                     base::UniqueFunction<void(base::Result<T>)> answer) mutable {
        api_loop->post([api_loop, make = std::move(make), answer = std::move(answer)]() mutable {
            boost::asio::co_spawn(api_loop->context(), run_and_answer<T>(make(), std::move(answer)),
                                  [](const std::exception_ptr&) {});
        });
    };
    return calls->wait<T>(std::move(start));
}

// The same for a caller that waits to the end, so `make` may refer to its variables.
template <class T, class Make>
base::Task<T> on_api_loop(base::Loop* api_loop, Make make) {
    if (api_loop->on_loop()) co_return co_await make();
    base::Calls calls;
    co_return co_await on_api_loop<T>(api_loop, std::move(make), &calls);
}

}  // namespace apiserver
