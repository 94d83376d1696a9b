#include "apiserver/flow/memory_guard.h"

#include "api/kinds/kind_rules.h"
#include "apiserver/request/tenant.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/metrics.h"

namespace apiserver::flow {
namespace {

using std::chrono::steady_clock;
using namespace std::chrono_literals;

constexpr std::size_t kLargeBody = 64 << 10;

// Null for a custom or an aggregated resource.
const api::ResourceInfo* built_in_resource(const RequestInfo& request) {
    return api::find_resource(request.api_group, request.api_version, request.resource);
}

bool is_heartbeat(const api::ResourceInfo* resource) {
    return resource != nullptr && kinds::rules_of(*resource).facts().is_heartbeat;
}

// Whether to reject it before its body is read. Reviews and tokens are not stored, and a Lease is
// needed to keep a node or a controller alive. reserve_growth() bounds whatever this lets through.
bool may_grow_store(const RequestInfo& request, std::size_t body_bytes) {
    if (!request.is_resource || is_long_running(request)) return false;
    const auto* resource = built_in_resource(request);
    const bool is_stored = resource == nullptr || !resource->storage_prefix.empty();
    return body_bytes > kLargeBody ||
           (request.verb == Verb::kCreate && request.subresource.empty() && is_stored &&
            !is_heartbeat(resource));
}

}  // namespace

bool is_essential(const RequestInfo& request, std::size_t body_bytes) {
    const bool renews = is_heartbeat(built_in_resource(request)) &&
                        (request.verb == Verb::kUpdate || request.verb == Verb::kPatch);
    return body_bytes <= kLargeBody && (renews || is_deletion(request.verb));
}

void MemoryGuard::check(base::SteadyTime now) {
    if (now < next_sample_) return;
    next_sample_ = now + 10ms;
    pressure_.memory = budget_.sample();
    if (!applies(Action::kShedBacklog, pressure_) || now < next_shedding_) return;
    const auto pause = shed() || applies(Action::kShedActive, pressure_) ? 50ms : 200ms;
    budget_.release();
    // Visiting every watch of a large cluster takes a while.
    const auto end = base::steady_now();
    next_shedding_ = end + std::max<steady_clock::duration>(pause, 10 * (end - now));
}

bool MemoryGuard::shed() {
    static auto& counter = base::metrics().counter(
        "coxswain_memory_shed_total",
        "Requests, watches and connections that were ended to stay within the memory budget.");

    // A kubelet with 40 watches holds a quarter of this.
    constexpr std::size_t kCriticalFloor = 1 << 20;
    const bool critical = applies(Action::kShedActive, pressure_);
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
    take(critical ? Action::kShedActive : Action::kShedBacklog, pressure_);
    budget_.note_shedding({plan.heavy_users.begin(), plan.heavy_users.end()});
    counter.add(plan.victims.size());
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

bool MemoryGuard::may_grow(std::string_view tenant) const {
    return !take(Action::kRejectGrowth, pressure_) &&
           !(budget_.is_heavy_writer(tenant) && take(Action::kRejectHeavyWriters, pressure_));
}

bool MemoryGuard::admits(const std::string& user, const RequestInfo& request,
                         std::size_t body_bytes) const {
    if (pressure_.memory == Severity::kNone) return true;
    const std::string_view tenant = tenant_of(user);
    if (may_grow_store(request, body_bytes) && !may_grow(tenant)) return false;
    return !budget_.is_being_shed(tenant) || is_essential(request, body_bytes);
}

bool MemoryGuard::reserve_growth(const std::string& user, std::size_t bytes) {
    const std::string_view tenant = tenant_of(user);
    if (!may_grow(tenant) && !budget_.reserve_overdraft(tenant, bytes)) return false;
    budget_.note_growth(tenant, bytes);
    return true;
}

}  // namespace apiserver::flow
