// What a busy leader defers, on three replicas in virtual time.

#include <gtest/gtest.h>

#include <algorithm>
#include <list>
#include <vector>

#include "base/log.h"
#include "kvstore/replica/replica.h"
#include "test/kvstore/world_time.h"
#include "test/sim/sim_disk.h"
#include "test/sim/sim_net.h"

namespace kvstore {
namespace {

using sim::kMilli;

constexpr sim::Micros kLink = 50;
constexpr sim::Micros kSync = 100;

struct TimedReplica final : StateMachine {
    TimedReplica(sim::World& in, sim::SimNet& net, raft::NodeId id)
        : world(in), time(in), disk(in), endpoint(net, id) {
        disk.set_speed(kSync, kSync);
        ReplicaOptions options{.id = id, .cluster_id = 1, .seed = id.value()};
        for (std::uint64_t i = 1; i <= 3; ++i)
            options.initial_members.push_back({raft::NodeId(i), std::to_string(i), {}, {}, false});
        replica = Replica::open(std::move(options), *this, {&time, &disk, &endpoint}).value();
    }

    ApplyResult apply(const ApplyContext& /*context*/, std::string_view /*payload*/) override {
        applied_at.push_back(world.now());
        return nullptr;
    }
    void end_of_batch(raft::Position upto) override { position = upto; }
    raft::Position applied() const override { return position; }
    void sync(base::UniqueFunction<void(base::Result<raft::Position>)> done) override {
        done(position);
    }
    base::Result<std::unique_ptr<SnapshotReader>> open_snapshot() override {
        return base::unimplemented("no snapshots");
    }
    base::Result<std::unique_ptr<SnapshotWriter>> begin_install(raft::Position /*at*/) override {
        return base::unimplemented("no snapshots");
    }

    sim::World& world;
    WorldTime time;
    sim::SimDisk disk;
    sim::SimNet::Endpoint endpoint;
    raft::Position position;
    std::vector<sim::Micros> applied_at;
    std::unique_ptr<Replica> replica;
};

class Deferral : public testing::Test {
  protected:
    Deferral() {
        base::set_log_level(base::LogLevel::kOff);
        net_.run_at = [](raft::NodeId, Callback f) { f(); };
        net_.on_sent = [this](const raft::Message& m) { appends_ += int(!m.entries.empty()); };
        net_.set_chances(0, 0, kLink, kLink);
        for (std::uint64_t id = 1; id <= 3; ++id)
            members_.emplace_back(world_, net_, raft::NodeId(id));
        run(3 * sim::kSecond);
        members_.sort([](const TimedReplica& a, const TimedReplica& b) {
            return a.replica->is_leader() && !b.replica->is_leader();
        });
        appends_ = 0;
    }

    void run(sim::Micros span) {
        bool is_over = false;
        world_.after(span, [&is_over] { is_over = true; });
        while (!is_over)
            world_.step();
    }
    // How long it took.
    sim::Micros write(TimedReplica& at) {
        const sim::Micros began = world_.now();
        bool is_done = false;
        at.replica->propose("x", [&](const base::Result<ApplyResult>&) { is_done = true; });
        while (!is_done)
            world_.step();
        return world_.now() - began;
    }
    // Of any member, behind the leader.
    sim::Micros longest_lag() {
        run(sim::kSecond);
        const auto& first = leader().applied_at;
        sim::Micros out = 0;
        for (const TimedReplica& member : members_)
            for (std::size_t i = 0; i < first.size(); ++i)
                out = std::max(out,
                               member.applied_at.at(i) - std::min(first[i], member.applied_at[i]));
        return out;
    }
    TimedReplica& leader() { return members_.front(); }

    sim::World world_{1};
    sim::SimNet net_{world_};
    std::list<TimedReplica> members_;
    int appends_ = 0;
};

TEST_F(Deferral, ABusyLeaderSendsFewerAppendsAndNobodyIsFiveMillisecondsLate) {
    for (int burst = 0; burst < 20; ++burst) {
        for (int i = 0; i < 20; ++i)
            EXPECT_LT(write(leader()), kMilli);
        run(37 * kMilli);
    }
    EXPECT_LT(appends_, 400 * 13 / 10);
    EXPECT_LE(longest_lag(), 5 * kMilli);
}

TEST_F(Deferral, NoWriterWaitsForIt) {
    for (int round = 0; round < 100; ++round)
        for (TimedReplica& member : members_)
            EXPECT_LT(write(member), kMilli);
    EXPECT_LE(longest_lag(), 5 * kMilli);
}

TEST_F(Deferral, WritesThatAreFarApartReachAllMembersAtOnce) {
    for (int i = 0; i < 50; ++i) {
        write(leader());
        run(6 * kMilli);
    }
    EXPECT_LE(longest_lag(), 2 * kLink);
}

TEST_F(Deferral, AMemberWhoseDiskBecomesSlowDelaysOneWrite) {
    for (TimedReplica& slow : members_) {
        slow.disk.set_speed(50 * kMilli, 50 * kMilli);
        int delayed = 0;
        for (int i = 0; i < 200; ++i) {
            const sim::Micros took = write(leader());
            EXPECT_LE(took, 5 * kMilli);
            delayed += int(took > kMilli);
        }
        EXPECT_LE(delayed, 1);
        slow.disk.set_speed(kSync, kSync);
        run(sim::kSecond);
    }
}

}  // namespace
}  // namespace kvstore
