#pragma once
// HeartbeatBacklog: tells a busy control plane from failed nodes. After a restart or a failover,
// thousands of kubelets reconnect, and the last ones can wait for longer than the grace period.
// Failed nodes stay silent, whereas a backlog shows as a stream of late renewals. While that stream
// lasts, the nodes that are still silent get more time. Pure; one thread.

#include <algorithm>
#include <deque>
#include <string>
#include <utility>

#include "base/loop.h"

namespace controllers {

class HeartbeatBacklog {
  public:
    // `grace` is how long a node may be silent when there is no backlog.
    explicit HeartbeatBacklog(base::Millis grace) : grace_(grace) {}

    // A node that is still Ready has renewed its Lease after it had missed a renewal.
    void note_late_renewal(const std::string& node, base::SteadyTime now) {
        std::erase_if(late_, [&](const auto& renewal) { return renewal.first == node; });
        late_.emplace_back(node, now);
        if (late_.size() > kNodes) late_.pop_front();
    }

    // When a node that was last heard at `seen` counts as failed. It never moves backward.
    base::SteadyTime deadline(base::SteadyTime seen) const {
        if (late_.size() < kNodes) return seen + grace_;
        return std::clamp(late_.front().second + grace_ / 4, seen + grace_,
                          seen + kMostGracePeriods * grace_);
    }

  private:
    // So many must be late within a quarter of the grace period. A few on a bad link delay nothing,
    // and many cannot hide a failed node for long.
    static constexpr std::size_t kNodes = 10;
    static constexpr int kMostGracePeriods = 4;

    base::Millis grace_;
    // The last renewal of each of the kNodes nodes that were last to be late, oldest first.
    std::deque<std::pair<std::string, base::SteadyTime>> late_;
};

}  // namespace controllers
