#include "hosts/presence.h"

#include "base/log.h"
#include "kvstore/drained.h"

namespace hosts {

namespace pb = etcdserverpb;

namespace {

// The shortest that a store gives.
constexpr std::int64_t kSeconds = 1;
constexpr base::Millis kRenewEvery{250};

base::Task<bool> exists(kvstore::Client* store, std::string name, bool as_of_now) {
    pb::RangeRequest request;
    request.set_key(kPresencePrefix + name);
    request.set_count_only(true);
    request.set_serializable(!as_of_now);
    CO_TRY(const auto found, co_await store->range(std::move(request)));
    co_return found.count() > 0;
}

}  // namespace

Presence::Presence(base::Loop& loop, std::shared_ptr<kvstore::Client> store, std::string name,
                   std::function<void()> present)
    : loop_(loop),
      store_(std::move(store)),
      name_(std::move(name)),
      present_(std::move(present)),
      tasks_(loop) {}

void Presence::start() {
    tasks_.spawn("presence", run());
}

base::Awaitable<void> Presence::run() {
    while (!tasks_.stopping()) {
        base::Status done;
        // A drained member cannot renew its Leases. Its absence lets others take them over at once.
        if (const auto status = co_await store_->status(); status && kvstore::is_drained(*status))
            done = base::unavailable(kvstore::kDrained);
        if (done && lease_ != 0) {
            const auto kept = co_await store_->lease_keep_alive(lease_);
            // It ended: this master was held up for longer.
            const bool is_over =
                kept ? kept->ttl() <= 0 : kept.error().code == base::Code::kNotFound;
            if (is_over) lease_ = 0;
        }
        if (done && lease_ == 0) done = co_await appear();
        if (done && present_) std::exchange(present_, nullptr)();
        if (!done) LOG_DEBUG("presence", "{}", done.error().message);
        if (auto slept = co_await base::sleep_for(kRenewEvery); !slept) co_return;
    }
}

base::Task<void> Presence::appear() {
    pb::LeaseGrantRequest grant;
    grant.set_ttl(kSeconds);
    CO_TRY(const auto granted, co_await store_->lease_grant(std::move(grant)));
    pb::PutRequest put;
    put.set_key(kPresencePrefix + name_);
    put.set_lease(granted.id());
    CO_TRY_VOID(co_await store_->put(std::move(put)));
    lease_ = granted.id();
    co_return base::Status();
}

base::Task<bool> Presence::is_gone(std::shared_ptr<kvstore::Client> store, std::string name) {
    // This member's own knowledge does for the usual answer.
    CO_TRY(const bool was, co_await exists(store.get(), name, false));
    if (was) co_return false;
    CO_TRY(const bool is, co_await exists(store.get(), std::move(name), true));
    co_return !is;
}

base::Awaitable<void> Presence::stop() {
    store_->give_up();
    co_await tasks_.stop();
    if (lease_ == 0) co_return;
    // Without a leader the lease's own end has to do.
    const auto status = co_await store_->status();
    if (!status || status->leader() == 0) co_return;
    base::Timer patience(loop_);
    patience.after(kRenewEvery, [this] { store_->give_up(); });
    pb::LeaseRevokeRequest request;
    request.set_id(std::exchange(lease_, 0));
    (void)co_await store_->lease_revoke(std::move(request));
}

}  // namespace hosts
