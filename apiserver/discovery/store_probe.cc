#include "apiserver/discovery/store_probe.h"

#include <fmt/format.h>

#include "base/clock.h"
#include "kvstore/client/drained.h"

namespace apiserver {

std::string StoreProbe::trouble(const std::string& cluster) {
    const auto now = base::steady_now();
    auto since = state_.waits_since.load();
    const bool waits = now - since > patience();
    const std::string known = cluster_;
    if (state_.has_clients.exchange(false) || since != kNever || known.empty() ||
        store_.lacks_leader() || now - asked_at_ >= kIdlePeriod) {
        if (since == kNever) state_.waits_since.compare_exchange_strong(since, now);
        if (!std::exchange(asking_, true)) tasks_.spawn("probe of the store", ask());
    }
    if (known.empty()) return "the datastore has not responded yet";
    if (!cluster.empty() && cluster != known) return "this server belongs to another cluster";
    if (state_.is_drained) return kvstore::kDrained;
    return waits ? "the datastore is not responding" : "";
}

bool StoreProbe::is_waiting() const {
    return store_.lacks_leader() || base::steady_now() - state_.waits_since.load() > patience() / 2;
}

base::Millis StoreProbe::patience() const {
    return kElection + 3 * state_.typical_read.load();
}

base::Awaitable<void> StoreProbe::ask() {
    asked_at_ = base::steady_now();
    const auto status = co_await store_.status();
    if (status) {
        state_.is_drained = kvstore::is_drained(*status);
        const auto fresh = co_await caches_.wait_fresh();
        if (fresh) {
            cluster_ = fmt::format("{:x}", status->header().cluster_id());
            state_.waits_since = kNever;
            const auto took = std::chrono::floor<base::Millis>(base::steady_now() - asked_at_);
            state_.typical_read = (state_.typical_read.load() + std::min(took, kElection)) / 2;
        }
    }
    asking_ = false;
}

}  // namespace apiserver
