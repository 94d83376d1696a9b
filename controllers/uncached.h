#pragma once
// An object that is created and deleted while its watch is broken never appears in the informer,
// so no handler hears of its deletion. A sync whose outcome rests on an object that is not in the
// cache, because it has just created it or has read it live, must therefore be repeated.

#include <string>

#include "api/client/workqueue.h"

namespace controllers {

// Queues `key` for such a repetition. On the queue's loop.
inline void recheck_uncached(api::WorkQueue& queue, const std::string& key) {
    queue.add_after(key, std::chrono::seconds(30));
}

}  // namespace controllers
