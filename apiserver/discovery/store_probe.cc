#include "apiserver/discovery/store_probe.h"

#include <fmt/format.h>

#include "base/clock.h"
#include "kvstore/drained.h"

namespace apiserver {

std::string StoreProbe::trouble(const std::string& cluster) {
    const auto now = base::steady_now();
    auto since = kNever;
    const bool waits = !waits_since_.compare_exchange_strong(since, now) && now - since > kElection;
    const std::string known = cluster_;
    if (!std::exchange(asking_, true)) tasks_.spawn("probe of the store", ask());
    if (known.empty()) return "the datastore has not responded yet";
    if (!cluster.empty() && cluster != known) return "this server belongs to another cluster";
    if (is_drained_) return kvstore::kDrained;
    return waits ? "the datastore is not responding" : "";
}

base::Awaitable<void> StoreProbe::ask() {
    const auto status = co_await store_.status();
    if (status) {
        is_drained_ = kvstore::is_drained(*status);
        const auto fresh = co_await caches_.wait_fresh();
        if (fresh) {
            cluster_ = fmt::format("{:x}", status->header().cluster_id());
            waits_since_ = kNever;
        }
    }
    asking_ = false;
}

}  // namespace apiserver
