// Node: leases. What the leader says of them by itself (expired, so much is left) is void in the
// log once another leads: it may have renewed them (etcd #12528, #15247).

#include "base/log.h"
#include "base/planted.h"
#include "base/random.h"
#include "kvstore/auth/checks.h"
#include "kvstore/node/node_calls.h"
#include "kvstore/node/renewals.h"

namespace kvstore {

namespace pb = etcdserverpb;

namespace {
// A write waits behind at most so many revocations.
constexpr std::size_t kMaxExpiriesPending = 1000;
// After a leader change, the leases of a whole checkpoint interval expire together. Deleting all
// their keys at once would block the loop. Those with few keys, such as locks, do not wait.
constexpr std::size_t kExpiredKeysPerTick = 1000;
constexpr std::size_t kFewKeys = 10;
constexpr std::size_t kCheckpointsPerTick = 1000;
}  // namespace

void Node::lease_grant(pb::LeaseGrantRequest request, Done<pb::LeaseGrantResponse> done,
                       Caller caller) {
    if (request.ttl() > Machine::kMaxLeaseTtl) return done(errors::lease_ttl_too_large());
    request.set_ttl(std::max(request.ttl(), options_.min_lease_ttl_seconds));
    while (request.id() == 0)
        request.set_id(static_cast<std::int64_t>(base::entropy64() >> 1));
    Command command;
    *command.mutable_lease_grant() = std::move(request);
    propose<pb::LeaseGrantResponse>(std::move(command), std::move(done), caller);
}

void Node::lease_revoke(pb::LeaseRevokeRequest request, Done<pb::LeaseRevokeResponse> done,
                        Caller caller) {
    Command command;
    *command.mutable_lease_revoke() = std::move(request);
    propose<pb::LeaseRevokeResponse>(std::move(command), std::move(done), caller);
}

void Node::lease_keep_alive(std::int64_t id, Done<pb::LeaseKeepAliveResponse> done, Caller caller) {
    if (auto may = auth::may_renew(machine_.auth(), machine_.store(), caller, id); !may)
        return done(may.error());
    auto ask = [this, id](Done<pb::LeaseKeepAliveResponse> d) {
        renewals_->renew(id, [this, alive = alive_, id,
                              d2 = std::move(d)](base::Result<Renewals::Renewed> renewed) mutable {
            if (!renewed) return d2(renewed.error());
            if (!*alive) return d2(errors::stopped());
            pb::LeaseKeepAliveResponse response;
            response.mutable_header()->set_revision(renewed->revision);
            fill_header(response.mutable_header());
            response.set_id(id);
            response.set_ttl(renewed->ttl_seconds);
            d2(std::move(response));
        });
    };
    until_answered<pb::LeaseKeepAliveResponse>(
        ask, machine_.now_ms() + replica_.request_timeout().count(), std::move(done));
}

template <class T>
void Node::until_answered(std::function<void(Done<T>)> ask, std::int64_t until, Done<T> done) {
    auto answered = [this, alive = alive_, ask, until,
                     d = std::move(done)](base::Result<T> answer) mutable {
        const bool leader_failed =
            !answer && (answer.error().code == base::Code::kUnavailable ||
                        answer.error().code == base::Code::kDeadlineExceeded);
        if (!leader_failed || !*alive) return d(std::move(answer));
        if (machine_.now_ms() >= until) return d(errors::timeout());
        ask_again_.push_back([this, ask = std::move(ask), until, d = std::move(d)]() mutable {
            until_answered<T>(std::move(ask), until, std::move(d));
        });
        plan_tick();
    };
    ask(std::move(answered));
}

std::uint64_t Node::leases_renewed() const {
    return renewals_->acknowledged();
}

void Node::lease_time_to_live(pb::LeaseTimeToLiveRequest request,
                              Done<pb::LeaseTimeToLiveResponse> done, Caller caller) {
    const bool keys = request.keys();
    request.set_keys(false);
    if (keys) {
        // The leader tells the time; the keys, and who may see them, this member knows itself.
        done = [this, caller = std::move(caller),
                d = std::move(done)](base::Result<pb::LeaseTimeToLiveResponse> response) mutable {
            if (!response || response->ttl() < 0) return d(std::move(response));
            list_lease_keys(std::move(*response), std::move(d), caller);
        };
    }
    auto ask = [this, request](Done<pb::LeaseTimeToLiveResponse> d) {
        if (leads_with_leases()) return tell_time_to_live(request, std::move(d));
        ask_leader("/etcdserverpb.Lease/LeaseTimeToLive", request, std::move(d));
    };
    until_answered<pb::LeaseTimeToLiveResponse>(
        ask, machine_.now_ms() + replica_.request_timeout().count(), std::move(done));
}

void Node::tell_time_to_live(const pb::LeaseTimeToLiveRequest& request,
                             Done<pb::LeaseTimeToLiveResponse> done) {
    after_read_index([this, request, d = std::move(done)](base::Status ready) mutable {
        if (!ready) return d(ready.error());
        pb::LeaseTimeToLiveResponse response;
        fill_header(response.mutable_header());
        response.set_id(request.id());
        response.set_ttl(-1);
        if (machine_.store().lease_exists(request.id())) {
            response.set_ttl(machine_.lessor().remaining_ms(request.id(), machine_.now_ms()) /
                             1000);
            response.set_grantedttl(machine_.store().lease_ttl(request.id()));
        }
        d(std::move(response));
    });
}

void Node::lease_leases(Done<pb::LeaseLeasesResponse> done, Caller caller) {
    const MvccStore& store = machine_.store();
    if (auto may = auth::may_list_leases(machine_.auth(), store, caller); !may)
        return done(may.error());
    pb::LeaseLeasesResponse response;
    fill_header(response.mutable_header());
    for (const auto id : machine_.lessor().by_end())
        response.add_leases()->set_id(id);
    done(std::move(response));
}

void Node::revoke_expired() {
    if (expiries_pending_ >= kMaxExpiriesPending) return;
    const std::size_t room = kMaxExpiriesPending - expiries_pending_;
    const auto expired = machine_.lessor().take_expired(machine_.now_ms(), room);
    for (const auto id : expired) {
        if (machine_.store().lease_keys(id, kFewKeys).size() < kFewKeys)
            propose_expiry(id);
        else
            machine_.lessor().defer(id);
    }
    if (expired.size() == room) revoke_expired_soon();
}

void Node::revoke_expired_soon() {
    if (std::exchange(revokes_soon_, true)) return;
    timers_->post([this, alive = alive_] {
        if (!*alive) return;
        revokes_soon_ = false;
        revoke_expired();
    });
}

void Node::revoke_deferred() {
    // They may take half of the room, so that they never keep a lock waiting for its turn.
    for (std::size_t keys = 0;
         keys < kExpiredKeysPerTick && expiries_pending_ < kMaxExpiriesPending / 2;) {
        const auto id = machine_.lessor().take_deferred(machine_.now_ms());
        if (!id) break;
        keys += machine_.store().lease_keys(*id, kExpiredKeysPerTick).size();
        propose_expiry(*id);
    }
}

void Node::propose_expiry(std::int64_t id) {
    Command command;
    command.mutable_lease_revoke()->set_id(id);
    if (!base::planted(base::PlantedBug::kStalledLeaderRevokes))
        command.set_only_in_term(lease_term_.value());
    ++expiries_pending_;
    propose<pb::LeaseRevokeResponse>(
        std::move(command),
        [this, alive = alive_, id](base::Result<pb::LeaseRevokeResponse> revoked) {
            if (!*alive) return;
            --expiries_pending_;
            revoke_expired_soon();
            if (!revoked && revoked.error().code != base::Code::kNotFound)
                LOG_DEBUG("kvstore", "cannot revoke expired lease {} yet: {}", id,
                          revoked.error().message);
        });
}

void Node::checkpoint_leases() {
    // The response to a renewal would wait until the checkpoint is applied.
    if (machine_.busy()) return;
    const auto due = machine_.lessor().take_checkpoints(machine_.now_ms(), kCheckpointsPerTick);
    if (due.empty()) return;
    Command command;
    for (const auto& point : due) {
        auto* out = command.mutable_lease_checkpoint()->add_checkpoints();
        out->set_id(point.id);
        out->set_remaining_ttl(point.remaining_seconds);
    }
    command.set_only_in_term(lease_term_.value());
    propose<pb::LeaseCheckpointResponse>(
        std::move(command), [this, due, mark = machine_.lessor().mark()](
                                base::Result<pb::LeaseCheckpointResponse> done) {
            if (!done)
                return LOG_DEBUG("kvstore", "cannot checkpoint leases: {}", done.error().message);
            for (const auto& point : due)
                machine_.lessor().settle(point.id, mark);
        });
}

}  // namespace kvstore
