#include "apiserver/flow/memory_guard.h"

#include "apiserver/flow/tenant.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/metrics.h"

namespace apiserver::flow {
namespace {

using std::chrono::steady_clock;
using namespace std::chrono_literals;

constexpr std::size_t kLargeBody = 64 << 10;

// Whether to reject it before its body is read. Reviews and tokens are not stored, and a Lease is
// needed to keep a node or a controller alive. reserve_growth() bounds whatever this lets through.
bool may_grow_store(const RequestInfo& request, std::size_t body_bytes) {
    if (!request.is_resource || is_long_running(request)) return false;
    return body_bytes > kLargeBody ||
           (request.verb == "create" && request.subresource.empty() &&
            !request.resource.ends_with("reviews") && request.resource != "leases");
}

}  // namespace

bool is_essential(const RequestInfo& request, std::size_t body_bytes) {
    const bool renews =
        request.resource == "leases" && (request.verb == "update" || request.verb == "patch");
    return body_bytes <= kLargeBody && (renews || request.verb.starts_with("delete"));
}

void MemoryGuard::check(base::SteadyTime now) {
    if (now < next_sample_) return;
    next_sample_ = now + 10ms;
    pressure_ = budget_.sample();
    if (pressure_ == Pressure::kNone || now < next_shedding_) return;
    const auto pause = shed() || pressure_ == Pressure::kCritical ? 50ms : 200ms;
    budget_.release();
    // Visiting every watch of a large cluster takes a while.
    const auto end = base::steady_now();
    next_shedding_ = end + std::max<steady_clock::duration>(pause, 10 * (end - now));
}

bool MemoryGuard::shed() {
    static auto& counter = base::metrics().counter(
        "coxswain_memory_shed_total",
        "Requests, watches and connections that were ended to stay within the memory budget.");
    constexpr int kHeavyForSeconds = 2;
    // A kubelet with 40 watches holds a quarter of this.
    constexpr std::size_t kCriticalFloor = 1 << 20;
    const bool critical = pressure_ == Pressure::kCritical;
    const ShedLimits limits{.excess = budget_.excess(),
                            .floor = critical ? kCriticalFloor : budget_.limit() / 128,
                            .most = critical ? RetryCost::kHigh : RetryCost::kMedium};
    std::vector<Consumer*> consumers;
    std::vector<Holding> holdings;
    for (Consumers* list : consumers_)
        for (Consumer& consumer : *list) {
            Holding holding = consumer.holding();
            if (holding.cost > limits.most) continue;
            holding.user = tenant_of(*consumer.payer().user);
            consumers.push_back(&consumer);
            holdings.push_back(holding);
        }
    const ShedPlan plan = plan_shedding(holdings, limits);
    if (plan.victims.empty()) return false;
    budget_.note_shedding();
    counter.add(plan.victims.size());
    for (const std::string& tenant : plan.heavy_users)
        heavy_tenants_[tenant] = kHeavyForSeconds;
    if (const auto now = base::steady_now(); now >= next_log_) {
        next_log_ = now + 10s;
        LOG_WARN("apiserver",
                 "shedding load: {} of {} MiB (--memory-limit) are in use. Ending {} requests, "
                 "watches and connections, first those of user {:?}",
                 budget_.used() >> 20, budget_.limit() >> 20, plan.victims.size(),
                 *consumers[plan.victims.front()]->payer().user);
    }
    // Ending one may destroy another.
    std::vector<std::shared_ptr<Consumer>> victims;
    victims.reserve(plan.victims.size());
    for (const std::size_t index : plan.victims)
        victims.push_back(consumers[index]->shared_from_this());
    for (const auto& victim : victims)
        victim->shed();
    return true;
}

void MemoryGuard::tick() {
    for (auto it = heavy_tenants_.begin(); it != heavy_tenants_.end();)
        it = --it->second == 0 ? heavy_tenants_.erase(it) : std::next(it);
}

bool MemoryGuard::may_grow(std::string_view tenant) const {
    if (pressure_ != Pressure::kHigh) return pressure_ == Pressure::kNone;
    return !budget_.is_heavy_writer(tenant);
}

bool MemoryGuard::admits(const std::string& user, const RequestInfo& request,
                         std::size_t body_bytes) const {
    if (pressure_ == Pressure::kNone) return true;
    const std::string_view tenant = tenant_of(user);
    if (may_grow_store(request, body_bytes) && !may_grow(tenant)) return false;
    return !heavy_tenants_.contains(tenant) || is_essential(request, body_bytes);
}

bool MemoryGuard::reserve_growth(const std::string& user, std::size_t bytes) {
    const std::string_view tenant = tenant_of(user);
    if (!may_grow(tenant) && !budget_.reserve_overdraft(tenant, bytes)) return false;
    budget_.note_growth(tenant, bytes);
    return true;
}

}  // namespace apiserver::flow
