#include "hosts/node/cluster_lock.h"

#include <fmt/format.h>
#include <unistd.h>

#include "hosts/coordination/put_at.h"
#include "hosts/system/retry.h"
#include "kvstore/errors.h"
#include "kvstore/proto/rpc.pb.h"

namespace tools {

namespace {

constexpr std::chrono::seconds kLockTtl{6};  // on a fast datastore

pb::TxnRequest if_held_by(const std::string& holder) {
    pb::TxnRequest txn;
    pb::Compare* compare = txn.add_compare();
    compare->set_key(kLockKey);
    compare->set_target(pb::Compare::VALUE);
    compare->set_value(holder);
    return txn;
}

}  // namespace

base::Result<std::unique_ptr<ClusterLock>> ClusterLock::acquire(const MasterHost& host,
                                                                const std::string& command,
                                                                const Target* members) {
    TRY(Target store, members != nullptr ? *members : voters_target(host, base::Millis(5000)));
    // The TTL is three call timeouts, and those follow the time of one write.
    const auto began = std::chrono::steady_clock::now();
    const auto wrote = store.call(hosts::lease_of(1));
    if (!wrote && kvstore::errors::is(wrote.error(), kvstore::errors::no_space()))
        return base::Error(
            base::Code::kResourceExhausted,
            "the quota or a disk is full, see coxctl doctor: " + wrote.error().message);
    const auto took = std::chrono::ceil<base::Millis>(std::chrono::steady_clock::now() - began);
    store.timeout = std::max<base::Millis>(kLockTtl / 3, wrote ? 4 * took : base::Millis(0));
    std::unique_ptr<ClusterLock> lock(
        new ClusterLock(store, fmt::format("{} (pid {} on {})", command, ::getpid(), host.name())));
    if (const auto taken = retry_for(6 * store.timeout, [&] { return lock->renew(); }); !taken)
        return taken.error().code == base::Code::kAborted
                   ? taken.error()
                   : taken.error().with_context("cannot write to the datastore, see coxctl doctor");
    lock->renewer_ = std::jthread([self = lock.get()](const std::stop_token& stop) {
        while (sleep_unless_stopped(kLockTtl / 6, stop))
            (void)self->renew();
    });
    return lock;
}

ClusterLock::~ClusterLock() {
    renewer_ = {};
    pb::TxnRequest txn = if_held_by(holder_);
    txn.add_success()->mutable_request_delete_range()->set_key(kLockKey);
    (void)store_.call(txn);
}

// Moves the key to a new lease, if it is ours or free.
base::Status ClusterLock::renew() const {
    const auto ttl = std::chrono::ceil<std::chrono::seconds>(3 * store_.timeout);
    TRY(const auto lease, store_.call(hosts::lease_of(ttl.count())));
    pb::TxnRequest take = hosts::put_at(0, kLockKey, holder_), keep = if_held_by(holder_);
    take.mutable_success(0)->mutable_request_put()->set_lease(lease.id());
    take.add_failure()->mutable_request_range()->set_key(kLockKey);
    *keep.add_success() = take.success(0);
    *keep.add_failure()->mutable_request_txn() = take;
    TRY(const auto done, store_.call(keep));
    if (done.succeeded() || done.responses(0).response_txn().succeeded()) return {};
    const auto& other = done.responses(0).response_txn().responses(0).response_range().kvs(0);
    return base::Error(base::Code::kAborted, other.value() + " is running; wait for it to end");
}

}  // namespace tools
