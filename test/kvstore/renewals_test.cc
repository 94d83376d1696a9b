// Leases on three whole members in virtual time, 50 ms apart. A test can hold up a member's apply.

#include "kvstore/node/renewals.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <filesystem>
#include <list>
#include <optional>

#include "base/log.h"
#include "base/random.h"
#include "kvstore/node/node.h"
#include "test/kvstore/world_time.h"
#include "test/sim/sim_disk.h"
#include "test/sim/sim_net.h"

namespace kvstore {
namespace {

namespace pb = etcdserverpb;
using sim::kMilli;
using sim::kSecond;

struct TestMember {
    TestMember(sim::World& world, sim::SimNet& net, raft::NodeId id, const std::string& directory)
        : time(world), disk(world), endpoint(net, id) {
        Machine::Options storage;
        storage.directory = directory;
        storage.now_ms = [this] { return time.now().count(); };
        storage.long_command_keys = 1;
        storage.in_background = [this](Lane lane, Callback work, Callback then) {
            work();
            if (lane == Lane::kApply && holds_apply) return held.push_back(std::move(then));
            time.post(std::move(then));
        };
        std::filesystem::create_directories(directory);
        machine = Machine::open(std::move(storage)).value();
        ReplicaOptions raft;
        raft.id = id;
        raft.cluster_id = 1;
        raft.seed = id.value();
        for (std::uint64_t i = 1; i <= 3; ++i)
            raft.initial_members.push_back({raft::NodeId(i), std::to_string(i), {}, {}, false});
        replica = Replica::open(std::move(raft), *machine, {&time, &disk, &endpoint}).value();
        Node::Options options;
        options.lease_checkpoint_seconds = 5;
        node =
            std::make_unique<Node>(std::make_unique<WorldTime>(world), *machine, *replica, options);
    }
    ~TestMember() { replica.reset(); }

    void release_apply() {
        holds_apply = false;
        for (Callback& then : std::exchange(held, {}))
            then();
    }
    bool has_lease(std::int64_t id) const { return machine->store().lease_exists(id); }

    WorldTime time;
    sim::SimDisk disk;
    sim::SimNet::Endpoint endpoint;
    bool holds_apply = false;
    std::vector<Callback> held;
    std::unique_ptr<Machine> machine;
    std::unique_ptr<Replica> replica;
    std::unique_ptr<Node> node;
};

class LeaseRenewal : public testing::Test {
  protected:
    static constexpr std::int64_t kNoResponse = -2;
    static constexpr std::int64_t kFailed = -1;
    static constexpr std::int64_t kLock = 1'000'000;

    LeaseRenewal() {
        base::set_log_level(base::LogLevel::kOff);
        net_.run_at = [](raft::NodeId, Callback f) { f(); };
        net_.on_sent = [this](const raft::Message& message) {
            if (message.type == raft::MessageType::kCall) ++calls_;
        };
        net_.set_chances(0, 0, 25 * kMilli, 25 * kMilli);
        for (std::uint64_t id = 1; id <= 3; ++id)
            members_.emplace_back(world_, net_, raft::NodeId(id), root_ / std::to_string(id));
        await_leader();
        run(kSecond);
    }
    ~LeaseRenewal() override {
        members_.clear();
        std::filesystem::remove_all(root_);
    }

    void run(sim::Micros span) {
        bool is_over = false;
        world_.after(span, [&is_over] { is_over = true; });
        while (!is_over)
            world_.step();
    }
    void run_until_lock_has(std::int64_t left_ms) {
        while (leader_->machine->lessor().remaining_ms(kLock, leader_->machine->now_ms()) > left_ms)
            run(kMilli);
    }
    // Until another member than the present leader_ is elected.
    void await_leader() {
        const TestMember* old = leader_;
        for (; leader_ == old; run(10 * kMilli))
            for (TestMember& member : members_)
                if (&member != old && member.replica->is_leader()) leader_ = &member;
        for (TestMember& member : members_)
            if (&member != leader_ && &member != old) follower_ = &member;
    }
    void cut_off(const TestMember& member) {
        for (const TestMember& other : members_) {
            net_.block(member.replica->id(), other.replica->id());
            net_.block(other.replica->id(), member.replica->id());
        }
    }
    // The leases `first` to `last`, through the follower.
    void grant(std::int64_t first, std::int64_t last, std::int64_t ttl) {
        for (std::int64_t id = first; id <= last; ++id) {
            pb::LeaseGrantRequest request;
            request.set_id(id);
            request.set_ttl(ttl);
            follower_->node->lease_grant(request, [](const auto&) {});
        }
        run(300 * kMilli);
        ASSERT_TRUE(follower_->has_lease(last));
    }
    // The TTL of the response, once there is one.
    const std::int64_t& renew(TestMember& member, std::int64_t id) {
        std::int64_t& ttl = ttls_.emplace_back(kNoResponse);
        member.node->lease_keep_alive(id, [&ttl](base::Result<pb::LeaseKeepAliveResponse> result) {
            ttl = result ? result->ttl() : kFailed;
        });
        return ttl;
    }
    std::int64_t renew_within(sim::Micros span, TestMember& member, std::int64_t id) {
        const std::int64_t& ttl = renew(member, id);
        run(span);
        return ttl;
    }
    // These members apply a large command until release_apply().
    void hold_apply(const std::vector<TestMember*>& held) {
        for (const char* key : {"a", "b", "c"}) {
            pb::PutRequest put;
            put.set_key(key);
            leader_->node->put(put, [](const auto&) {});
        }
        run(200 * kMilli);
        for (TestMember* member : held)
            member->holds_apply = true;
        pb::DeleteRangeRequest request;
        request.set_key("a");
        request.set_range_end("z");
        leader_->node->delete_range(request, [](const auto&) {});
        run(200 * kMilli);
        for (const TestMember* member : held)
            ASSERT_TRUE(member->machine->busy());
    }
    std::vector<TestMember*> all_members() {
        std::vector<TestMember*> all;
        for (TestMember& member : members_)
            all.push_back(&member);
        return all;
    }

    const std::filesystem::path root_ =
        std::filesystem::temp_directory_path() / ("renewals-" + base::random_uuid());
    sim::World world_{1};
    sim::SimNet net_{world_};
    std::list<std::int64_t> ttls_;
    std::list<TestMember> members_;
    TestMember* leader_ = nullptr;
    TestMember* follower_ = nullptr;
    int calls_ = 0;
};

TEST_F(LeaseRenewal, DoesNotWaitForALargeCommand) {
    grant(kLock, kLock, 2);
    hold_apply(all_members());
    for (int i = 0; i < 10; ++i) {
        EXPECT_EQ(renew_within(300 * kMilli, *leader_, kLock), 2);
        EXPECT_EQ(renew_within(300 * kMilli, *follower_, kLock), 2);
    }
    EXPECT_EQ(renew_within(300 * kMilli, *leader_, 7), 0);
    for (TestMember& member : members_)
        member.release_apply();
    run(kSecond);
    EXPECT_TRUE(leader_->has_lease(kLock));
}

TEST_F(LeaseRenewal, DoesNotWaitForALargeCommandOfTheLastLeader) {
    grant(kLock, kLock, 2);
    hold_apply(all_members());
    cut_off(*leader_);
    await_leader();
    EXPECT_EQ(renew_within(500 * kMilli, *follower_, kLock), 2);
}

TEST_F(LeaseRenewal, CountsBeforeItIsConfirmed) {
    grant(kLock, kLock, 2);
    run_until_lock_has(45);
    EXPECT_EQ(renew_within(kSecond, *leader_, kLock), 2);
    run_until_lock_has(60);
    EXPECT_EQ(renew_within(kSecond, *follower_, kLock), 2);
}

TEST_F(LeaseRenewal, HeedsWhatOnlyAFollowerHasApplied) {
    grant(kLock, kLock, 60);
    hold_apply({leader_});
    pb::LeaseRevokeRequest request;
    request.set_id(kLock);
    follower_->node->lease_revoke(request, [](const auto&) {});
    grant(7, 7, 60);
    ASSERT_FALSE(follower_->has_lease(kLock));
    const std::int64_t& revoked = renew(*follower_, kLock);
    const std::int64_t& granted = renew(*follower_, 7);
    run(kSecond);
    EXPECT_EQ(revoked, 0);
    leader_->release_apply();
    run(kSecond);
    EXPECT_EQ(granted, 60);
}

TEST_F(LeaseRenewal, DoesNotTrustARevocationThatWillBeRejected) {
    grant(kLock, kLock, 60);
    hold_apply({leader_});
    pb::AlarmRequest alarm;
    alarm.set_action(pb::AlarmRequest::ACTIVATE);
    alarm.set_alarm(pb::CORRUPT);
    follower_->node->alarm(alarm, [](const auto&) {});
    run(200 * kMilli);
    pb::LeaseRevokeRequest request;
    request.set_id(kLock);
    follower_->node->lease_revoke(request, [](const auto&) {});
    run(200 * kMilli);
    const std::int64_t& ttl = renew(*follower_, kLock);
    run(kSecond);
    leader_->release_apply();
    run(kSecond);
    EXPECT_EQ(ttl, 60);
}

TEST_F(LeaseRenewal, ReportsAnExpiryOnceItsRevocationIsCommitted) {
    grant(kLock, kLock, 2);
    hold_apply(all_members());
    for (TestMember& member : members_)
        member.disk.set_speed(500 * kMilli, 500 * kMilli);
    run_until_lock_has(0);
    const std::int64_t& ttl = renew(*follower_, kLock);
    run(400 * kMilli);
    EXPECT_EQ(ttl, kNoResponse);
    run(kSecond);
    EXPECT_EQ(ttl, 0);
}

TEST_F(LeaseRenewal, IsNotAcknowledgedByADeposedLeader) {
    grant(kLock, kLock, 60);
    cut_off(*leader_);
    EXPECT_EQ(renew_within(20 * kSecond, *leader_, kLock), kFailed);
}

TEST_F(LeaseRenewal, ClearsACheckpointBehindALargeCommand) {
    grant(kLock, kLock, 60);
    run(6 * kSecond);
    ASSERT_GT(follower_->machine->store().lease_remaining(kLock), 0);
    hold_apply({leader_});
    run(5 * kSecond);  // the next checkpoint is due
    const std::int64_t& ttl = renew(*leader_, kLock);
    for (int ms = 0; ms < 1000 && ttl == kNoResponse; ++ms)
        run(kMilli);
    EXPECT_EQ(ttl, 60);
    cut_off(*leader_);
    await_leader();
    run(200 * kMilli);
    EXPECT_GT(leader_->machine->lessor().remaining_ms(kLock, leader_->machine->now_ms()), 59'000);
}

// The log: a large command, the new term, another large command, the clearing. The new leader
// starts the leases between the two commands, from the checkpoint.
TEST_F(LeaseRenewal, IsNotLostToACheckpointThatANewLeaderHasYetToClear) {
    grant(kLock, kLock, 60);
    run(6 * kSecond);
    hold_apply(all_members());
    cut_off(*leader_);
    await_leader();
    pb::TxnRequest large;
    for (const char* key : {"x", "y", "z"})
        large.add_success()->mutable_request_put()->set_key(key);
    leader_->node->txn(large, [](const auto&) {});
    const std::int64_t& ttl = renew(*leader_, kLock);
    run(kSecond);
    for (Callback& then : std::exchange(leader_->held, {}))
        then();
    run(500 * kMilli);
    ASSERT_TRUE(leader_->machine->busy());
    EXPECT_EQ(ttl, 60);
    EXPECT_GT(leader_->machine->lessor().remaining_ms(kLock, leader_->machine->now_ms()), 59'000);
}

TEST_F(LeaseRenewal, AFollowerForwardsThousandsInAFewCalls) {
    grant(1, 2500, 60);
    for (std::int64_t id = 1; id <= 2500; ++id)
        renew(*follower_, id);
    run(200 * kMilli);
    EXPECT_EQ(std::ranges::count(ttls_, 60), 2500);
    EXPECT_EQ(calls_, 3);
}

TEST_F(LeaseRenewal, ALockOutlivesAFailoverByItsTtlBesideThousandsThatExpireWithIt) {
    grant(1, 3000, 4);
    grant(kLock, kLock, 4);
    pb::PutRequest put;
    put.set_key("lock");
    put.set_lease(kLock);
    leader_->node->put(put, [](const auto&) {});
    run(200 * kMilli);
    cut_off(*leader_);
    await_leader();
    run(4 * kSecond);
    EXPECT_TRUE(leader_->has_lease(kLock));
    run(kSecond);
    EXPECT_FALSE(leader_->has_lease(kLock));
}

}  // namespace
}  // namespace kvstore
