#include "hosts/coordination/presence.h"

#include "base/candidate.h"
#include "base/clock.h"
#include "base/log.h"
#include "hosts/coordination/key_changes.h"
#include "kvstore/client/drained.h"

namespace hosts {

namespace pb = etcdserverpb;

namespace {

// The Leases of the controllers and the scheduler expire by themselves at about this time.
constexpr std::chrono::seconds kLongestTtl{15};
constexpr int kRenewalsPerTtl = 3;
// After this time without a change, a lengthened lease is halved.
constexpr std::chrono::seconds kCalm{30};
constexpr base::Millis kPresenceRetry{250};

}  // namespace

Presence::Presence(base::Loop& loop, std::shared_ptr<kvstore::Client> store, std::string identity,
                   std::function<void()> present)
    : loop_(loop),
      store_(std::move(store)),
      identity_(std::move(identity)),
      present_(std::move(present)),
      tasks_(loop),
      renewals_(loop) {}

void Presence::start() {
    tasks_.spawn("presence", run());
}

base::Awaitable<void> Presence::run() {
    while (!tasks_.stopping()) {
        const auto done = co_await reconcile();
        if (done || tasks_.stopping()) continue;
        LOG_DEBUG("presence", "{}", done.error().message);
        if (auto slept = co_await base::sleep_for(kPresenceRetry); !slept) co_return;
    }
}

base::Task<void> Presence::reconcile() {
    pb::RangeRequest all = range_below(kPresencePrefix);
    all.set_serializable(true);
    CO_TRY(const auto found, co_await store_->range(all));
    const auto own = std::ranges::count(found.kvs(), kPresencePrefix + identity_,
                                        [](const auto& kv) { return kv.key(); });
    if (own == 0 && std::exchange(lease_, 0) != 0) lengthen();
    if (const auto now = base::steady_now(); now - calm_since_ >= kCalm) {
        if (std::exchange(slowest_renewal_, {}) * 8 < ttl_)
            ttl_ = std::max(ttl_ / 2, std::chrono::seconds(1));
        calm_since_ = now;
    }
    const auto wanted = found.kvs_size() > own ? ttl_ : kLongestTtl;
    if (lease_ == 0 || wanted != lease_ttl_) co_return co_await appear(wanted);
    // Only once: members that were given equal names must not keep deleting each other's keys.
    if (present_) {
        CO_TRY_VOID(co_await remove_predecessors(found));
        std::exchange(present_, nullptr)();
    }
    co_return co_await wait_for_keys(store_.get(), all, found.header().revision(), kCalm);
}

// `all` has this process's key, and therefore every key that was put before it.
base::Task<void> Presence::remove_predecessors(pb::RangeResponse all) {
    const std::string own = kPresencePrefix + identity_;
    for (const auto& kv : all.kvs()) {
        if (kv.key() == own || base::candidate_name(kv.key()) != base::candidate_name(own)) continue;
        CO_TRY_VOID(co_await store_->delete_range(deletion_of(kv.key())));
    }
    co_return base::Status();
}

void Presence::lengthen() {
    ttl_ = std::min(2 * ttl_, kLongestTtl);
    calm_since_ = base::steady_now();
    LOG_INFO("presence", "this node's presence lease has expired; raising its TTL to {} s",
             ttl_.count());
}

base::Task<void> Presence::appear(std::chrono::seconds ttl) {
    CO_TRY(const auto status, co_await store_->status());
    if (kvstore::is_drained(status)) co_return base::unavailable(kvstore::kDrained);
    CO_TRY(const auto granted, co_await store_->lease_grant(lease_of(ttl.count())));
    // The put may take longer than the TTL.
    next_lease_ = granted.id();
    renew_every(base::Millis(lease_ == 0 ? ttl : std::min(ttl, lease_ttl_)) / kRenewalsPerTtl);
    const auto done = co_await store_->put(put_of(kPresencePrefix + identity_, "", granted.id()));
    next_lease_ = 0;
    if (!done && done.error().code == base::Code::kNotFound) lengthen();
    if (!done) co_return done.error();
    lease_ = granted.id();
    lease_ttl_ = ttl;
    renew_every(base::Millis(ttl) / kRenewalsPerTtl);
    co_return base::Status();
}

// No renewal waits for the previous one, so latency does not widen the gaps between them.
void Presence::renew_every(base::Millis period) {
    if (tasks_.stopping()) return;
    const auto renew_all = [this] {
        for (const std::int64_t lease : {lease_, next_lease_})
            if (lease != 0) tasks_.spawn("renewal of the presence", renew(lease));
    };
    renewals_.every(period, renew_all);
    renew_all();
}

base::Awaitable<void> Presence::renew(std::int64_t lease) {
    const auto began = base::steady_now();
    // A drained member cannot renew its Leases. Its absence lets others take them over at once.
    const auto status = co_await store_->status();
    if (tasks_.stopping() || (status && kvstore::is_drained(*status))) co_return;
    (void)co_await store_->lease_keep_alive(lease);
    slowest_renewal_ = std::max(slowest_renewal_, base::steady_now() - began);
}

base::Task<bool> Presence::is_gone(std::shared_ptr<kvstore::Client> store, std::string identity,
                                   base::Millis wait) {
    pb::RangeRequest request = range_of(kPresencePrefix + identity);
    request.set_count_only(true);
    request.set_serializable(true);
    for (const auto until = base::steady_now() + wait;;) {
        CO_TRY(const auto found, co_await store->range(request));
        if (found.count() == 0) break;
        const auto left = std::chrono::ceil<base::Millis>(until - base::steady_now());
        CO_TRY_VOID(co_await wait_for_keys(store.get(), request, found.header().revision(), left));
        if (base::steady_now() >= until) co_return false;
    }
    // A running member is back after a grant and a put. Writes that change nothing take as long,
    // however slow the disks and links are. They also prove that this member could take over.
    constexpr int kWrites = 3;
    const pb::DeleteRangeRequest nothing = deletion_of(kPresencePrefix);
    for (int i = 0; i < kWrites; ++i) {
        CO_TRY_VOID(co_await store->delete_range(nothing));
        CO_TRY(const auto found, co_await store->range(request));
        if (found.count() > 0) co_return false;
    }
    co_return true;
}

base::Awaitable<void> Presence::stop() {
    renewals_.cancel();
    store_->give_up();
    co_await tasks_.stop();
    if (lease_ == 0) co_return;
    // Without a leader the lease's own end has to do.
    const auto status = co_await store_->status();
    if (!status || status->leader() == 0) co_return;
    base::Timer patience(loop_);
    patience.after(kPresenceRetry, [this] { store_->give_up(); });
    pb::LeaseRevokeRequest request;
    request.set_id(std::exchange(lease_, 0));
    (void)co_await store_->lease_revoke(std::move(request));
}

}  // namespace hosts
