// Clients that use leases, and the rules that these keep: a lease lives at least its time after it
// was granted, after it was last asked to be renewed with success, and after a renewal reached the
// leader. The response waits for nothing but the leader's confirmation, and never has a TTL for a
// lease that had ended. A new leader gives no lease more than its time, and a lease ends in finite
// time once nobody renews it.

#include <fmt/format.h>

#include "test/sim/cluster.h"

namespace sim {

namespace pb = etcdserverpb;

void Cluster::lease_loop() {
    if (!faults_) return;
    world_.after(world_.random.between(20, 300) * kMilli, [this] {
        if (!faults_) return;
        for (auto& [id, each] : hosts_)
            watch_promotions(*each);
        Host* host = pick(true);
        if (host != nullptr && !host->paused()) host->run([this, host] { lease_request(*host); });
        lease_loop();
    });
}

void Cluster::watch_promotions(Host& host) {
    if (!host.serves() ||
        std::exchange(promotions_watched_[host.id()], host.process()) == host.process())
        return;
    // It runs after the node's own observer.
    host.replica().on_role([this, &host](bool leads, raft::Term) {
        if (!leads) return;
        for (const auto& [id, lease] : leases_) {
            const std::int64_t left = host.machine().lessor().remaining_ms(id, host.now_ms());
            if (left > lease.ttl * 1000)
                fail(fmt::format("a new leader gives lease {} of {} s {} ms", id, lease.ttl, left));
        }
    });
}

void Cluster::lease_request(Host& host) {
    base::Random& random = world_.random;
    std::vector<std::int64_t> known;
    for (const auto& [id, lease] : leases_)
        if (!lease.gone) known.push_back(id);
    if (known.size() < 2 || (known.size() < 6 && random.chance(1, 4))) return grant_lease(host);
    const std::int64_t id = known[random.below(known.size())];
    switch (random.below(8)) {
        case 0:
            return revoke_lease(host, id);
        case 1:
        case 2:
            return put_with_lease(host, id);
        case 3:
            return list_leases(host);
        default:
            return keep_lease(host, id);
    }
}

void Cluster::grant_lease(Host& host) {
    pb::LeaseGrantRequest request;
    request.set_id(static_cast<std::int64_t>(++last_write_));
    request.set_ttl(static_cast<std::int64_t>(world_.random.between(1, 3)));
    auto call = std::make_shared<Call>();
    call->floor = answered_;
    call->revision = answered_revision_;
    host.node().lease_grant(std::move(request),
                            [this, call, &host](base::Result<pb::LeaseGrantResponse> result) {
                                if (answered(host, call, result)) World::cover("leases granted");
                            });
}

// Applied for the first time.
void Cluster::lease_granted(const pb::LeaseGrantRequest& request) {
    Lease& lease = leases_[request.id()];
    lease.ttl = request.ttl();
    lease.renewed_at = world_.now();
    world_.trace(fmt::format("lease {} of {} s is granted", request.id(), request.ttl()));
}

void Cluster::keep_lease(Host& host, std::int64_t id) {
    auto is_answered = std::make_shared<bool>(false);
    const kvstore::Lessor& lessor = host.machine().lessor();
    if (lessor.primary() && lessor.remaining_ms(id, host.now_ms()) > 0) {
        leases_[id].arrived_at = world_.now();
        leases_[id].arrived_in = host.replica().term();
        if (!lessor.needs_clearing(id)) expect_response(host, id, is_answered);
    }
    auto done = [this, id, &host, is_answered, asked_at = world_.now(),
                 had_ended = leases_[id].gone](base::Result<pb::LeaseKeepAliveResponse> result) {
        *is_answered = true;
        if (host.dying()) return;
        if (!result) return World::cover("lease renewals failed");
        Lease& lease = leases_[id];
        if (result->ttl() <= 0) {
            host.replica().read_index([this, id](const base::Result<raft::Index>& index) {
                if (index && !leases_[id].gone)
                    fail(fmt::format("lease {} is reported as ended, but is there", id));
            });
            return World::cover("leases too late to renew");
        }
        World::cover("leases renewed");
        world_.trace(
            fmt::format("lease {} asked for at {} is renewed by {}", id, asked_at, host.id()));
        if (result->ttl() != lease.ttl)
            fail(fmt::format("lease {} is renewed for {} s instead of {}", id, result->ttl(),
                             lease.ttl));
        if (had_ended) fail(fmt::format("lease {} is renewed after its end", id));
        // Who answered led after the question was asked; who leads later counts from there.
        lease.renewed_at = std::max(lease.renewed_at, asked_at);
        if (lease.gone) check_lease_length(id, asked_at);
    };
    host.node().lease_keep_alive(id, std::move(done));
}

// A renewal on the leader has its response before a confirmation that was requested after it,
// unless its lease was revoked, or a checkpoint or its expiry became due meanwhile.
void Cluster::expect_response(Host& host, std::int64_t id,
                              std::shared_ptr<const bool> is_answered) {
    auto confirmed = [this, &host, id, is_answered = std::move(is_answered),
                      term = host.replica().term(), asked_at = world_.now()](base::Status leads) {
        if (!leads || host.replica().term() != term || leases_[id].may_be_revoked ||
            world_.now() > asked_at + 800 * kMilli)
            return;
        if (host.machine().busy()) World::cover("leases renewed during a large command");
        if (!*is_answered) fail(fmt::format("the renewal of lease {} waits on the leader", id));
    };
    host.run_after(kMilli, [&host, confirmed] { host.replica().confirm_leadership(confirmed); });
}

void Cluster::revoke_lease(Host& host, std::int64_t id) {
    leases_[id].may_be_revoked = true;
    pb::LeaseRevokeRequest request;
    request.set_id(id);
    auto call = std::make_shared<Call>();
    call->floor = answered_;
    call->revision = answered_revision_;
    host.node().lease_revoke(std::move(request),
                             [this, call, &host, id](base::Result<pb::LeaseRevokeResponse> result) {
                                 if (!answered(host, call, result)) return;
                                 World::cover("leases revoked");
                                 if (!leases_[id].gone)
                                     fail(fmt::format("lease {} is revoked but there", id));
                                 // The leader may not have applied the revocation yet.
                                 if (Host* lead = leader(); lead != nullptr)
                                     lead->run_after(1, [this, lead, id] { keep_lease(*lead, id); });
                             });
}

void Cluster::put_with_lease(Host& host, std::int64_t id) {
    auto call = std::make_shared<Call>();
    call->floor = answered_;
    call->revision = answered_revision_;
    call->write = ++last_write_;
    pb::PutRequest request;
    request.set_key(fmt::format("lease{}", world_.random.below(4)));
    request.set_value(value_of(call->write));
    request.set_lease(id);
    host.node().put(std::move(request), [this, call, &host](base::Result<pb::PutResponse> result) {
        if (answered(host, call, result)) World::cover("keys put on leases");
    });
}

// Those that the member knows of, as a serializable range is.
void Cluster::list_leases(Host& host) {
    auto call = std::make_shared<Call>();
    host.node().lease_leases([this, call, &host](base::Result<pb::LeaseLeasesResponse> result) {
        if (!answered(host, call, result)) return;
        World::cover("leases listed");
        std::vector<std::int64_t> want;
        for (const auto& [id, ttl] : journal_.leases_at(host.applied().index))
            want.push_back(id);
        std::vector<std::int64_t> have;
        for (const auto& lease : result->leases())
            have.push_back(lease.id());
        std::sort(have.begin(), have.end());  // they come by their ends
        if (have != want)
            fail(fmt::format("member {} lists other leases than there are", host.id()));
    });
}

// Revoked, applied for the first time.
void Cluster::lease_ended(std::int64_t id) {
    Lease& lease = leases_[id];
    lease.gone = true;
    lease.ended_at = world_.now();
    world_.trace(fmt::format("lease {} ends", id));
    if (!lease.may_be_revoked) World::cover("leases expired");
    check_lease_length(id, lease.renewed_at);
    // A later leader need not know of a renewal that was not acknowledged.
    if (leaders_.upper_bound(lease.arrived_in) == leaders_.end())
        check_lease_length(id, lease.arrived_at);
}

void Cluster::check_lease_length(std::int64_t id, Micros renewed_at) {
    const Lease& lease = leases_[id];
    // The leader's clock may run up to 15 % fast, and counts whole milliseconds.
    const Micros least = static_cast<Micros>(lease.ttl) * kSecond * 100 / 115 - kMilli;
    if (!lease.may_be_revoked && lease.ended_at < renewed_at + least)
        fail(fmt::format("lease {} of {} s ends {} ms after it was renewed", id, lease.ttl,
                         (lease.ended_at - renewed_at) / kMilli));
}

}  // namespace sim
