#pragma once
// HeartbeatBatcher: lets the Lease renewals of nodes proceed in groups. Alone, each renewal wakes
// four threads, finds cold processor caches and pays for a disk sync. A group pays that once.
// API loop.

#include <vector>

#include "apiserver/http/request_info.h"
#include "base/coro.h"

namespace apiserver {

class HeartbeatBatcher {
  public:
    // The longest wait. A node renews every 10 s, and is NotReady after 50 s without a renewal.
    static constexpr base::Millis kWindow{50};

    explicit HeartbeatBatcher(base::Loop& loop) : timer_(loop) {}

    static bool is_heartbeat(const RequestInfo& info) {
        return info.verb == "update" && info.resource == "leases" &&
               info.namespace_ == "kube-node-lease";
    }
    // Returns at once if the last heartbeat was more than a window ago. The batcher outlives the
    // call, which cannot be cancelled.
    base::Awaitable<void> wait_for_group();

  private:
    base::Timer timer_;
    base::SteadyTime last_arrival_;
    std::vector<base::UniqueFunction<void(int)>> waiting_;
};

}  // namespace apiserver
