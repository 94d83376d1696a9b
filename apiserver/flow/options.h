#pragma once
// The settings of flow control. The defaults are kube-apiserver's, where it has the setting.

#include <cstddef>
#include <cstdint>

#include "base/loop.h"

namespace apiserver::flow {

struct Options {
    // Their sum is the number of seats that the priority levels share.
    std::int64_t max_requests_inflight = 400;
    std::int64_t max_mutating_requests_inflight = 200;
    base::Millis request_timeout{60'000};
    base::Millis slow_request_threshold{500};  // 0: slow requests are not logged
    int min_watch_seconds = 1800;              // for watches without a timeout; 0: the maximum
    double goaway_chance = 0;
    std::size_t memory_limit_bytes = 0;  // 0: MemoryBudget::default_limit()
};

}  // namespace apiserver::flow
