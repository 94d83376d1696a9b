#pragma once
// Collects a value from the flow control of each API loop of the process.

#include <vector>

#include "apiserver/flow/flow_control.h"
#include "apiserver/worker.h"

namespace apiserver::flow {

// Calls `read` on one loop after the other.
template <class T>
base::Awaitable<std::vector<T>> on_each_loop(Worker& server, std::function<T(FlowControl&)> read) {
    std::vector<T> out;
    for (Worker* other : server.serving_loops()) {
        auto start = [other, read](base::UniqueFunction<void(T)> resolve) {
            other->loop().post(
                [other, read, done = std::move(resolve)]() mutable { done(read(other->flow())); });
        };
        T value = co_await base::suspend<T>(std::move(start));
        out.push_back(std::move(value));
    }
    co_return out;
}

}  // namespace apiserver::flow
