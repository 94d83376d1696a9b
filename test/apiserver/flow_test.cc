// The pure parts of flow control. test/integration/flow_control_test.py runs the whole.

#include <gtest/gtest.h>

#include <deque>

#include "apiserver/flow/defaults.h"
#include "apiserver/flow/fair_queue.h"
#include "apiserver/flow/fan_out.h"
#include "apiserver/flow/memory_guard.h"
#include "apiserver/flow/priorities.h"
#include "apiserver/flow/seats.h"
#include "apiserver/flow/shedding.h"
#include "apiserver/request/waiter.h"
#include "base/random.h"
#include "test/apiserver/memory_store.h"

namespace apiserver::flow {
namespace {

using namespace std::chrono_literals;

class FairQueueTest : public testing::Test {
  protected:
    FairQueue::NodePtr leaf(const char* level, const std::string& flow) {
        return queue_.root().child(level)->child(flow);
    }
    // Work that costs `cost`, and queues itself again.
    void keep_busy(const char* level, const std::string& flow, std::chrono::milliseconds cost) {
        leaf(level, flow)->push(0, [this, level, flow, cost] {
            leaf(level, flow)->charge(cost);
            used_ms_[flow] += static_cast<double>(cost.count());
            keep_busy(level, flow, cost);
        });
    }
    void run(int turns) {
        for (int i = 0; i < turns; ++i)
            queue_.pop()();
    }

    FairQueue queue_;
    std::map<std::string, double> used_ms_;
};

TEST_F(FairQueueTest, LevelsShareByWeightAndFlowsEquallyWhateverTheirWorkCosts) {
    queue_.root().child("high")->set_weight(3);
    for (int i = 0; i < 500; ++i)
        keep_busy("high", "flood", 10ms);
    keep_busy("high", "controller", 1ms);
    keep_busy("low", "tenant", 2ms);
    run(10'000);
    EXPECT_NEAR(used_ms_["controller"] / used_ms_["flood"], 1, 0.02);
    EXPECT_NEAR((used_ms_["controller"] + used_ms_["flood"]) / used_ms_["tenant"], 3, 0.05);
}

TEST_F(FairQueueTest, ANewcomerWaitsForOneTurnAndHasNeitherDebtNorCredit) {
    // Only its last turn may have delayed others.
    leaf("a", "was busy alone")->charge(1h);
    leaf("a", "was busy alone")->charge(1ms);
    for (int i = 0; i < 1000; ++i)
        keep_busy("a", "flood", 1ms);
    run(5000);
    used_ms_.clear();
    keep_busy("a", "was busy alone", 1ms);
    keep_busy("a", "was idle", 1ms);
    run(300);
    for (const auto& [flow, used] : used_ms_)
        EXPECT_NEAR(used, 100, 2) << flow;
    EXPECT_EQ(used_ms_.size(), 3U);
}

TEST_F(FairQueueTest, AFlowsDebtDoesNotStarveItsLevel) {
    keep_busy("other", "flood", 1ms);
    leaf("a", "debtor")->charge(10s);
    keep_busy("a", "neighbor", 1ms);
    run(100);
    EXPECT_GT(used_ms_["neighbor"], 0);
}

TEST_F(FairQueueTest, ALeafRunsItsWorkInOrderOrFromBothEnds) {
    for (const auto& [alternates, wanted] : {std::pair(false, "12345"), std::pair(true, "51423")}) {
        std::string order;
        const auto node = leaf("a", wanted);
        if (alternates) node->alternate_ends();
        for (const char c : std::string("31524"))
            node->push(static_cast<std::uint64_t>(c), [&order, c] { order += c; });
        queue_.prune();
        run(5);
        EXPECT_EQ(order, wanted);
        EXPECT_TRUE(queue_.empty());
    }
}

TEST_F(FairQueueTest, IdleFlowsAreForgottenOnceTheTreeHasDoubled) {
    const std::vector held{leaf("a", "1"), leaf("a", "2"), leaf("a", "3")};
    queue_.prune();
    const std::weak_ptr idle = leaf("a", "idle");
    queue_.prune();
    EXPECT_FALSE(idle.expired());
    for (int i = 0; i < 4; ++i)
        leaf("b", std::to_string(i));
    queue_.prune();
    EXPECT_TRUE(idle.expired());
    EXPECT_EQ(leaf("a", "1"), held[0]);
}

TEST_F(FairQueueTest, TheFlowsOfABurstAreForgottenWithoutFurtherGrowth) {
    std::vector held{leaf("a", "1"), leaf("a", "2")};
    queue_.prune();
    const std::weak_ptr idle = held[0];
    held.clear();
    for (int i = 0; i < 24; ++i)
        queue_.prune();
    EXPECT_TRUE(idle.expired());
}

class SeatsTest : public testing::Test {
  protected:
    Seats::LevelPtr add_level(const Seats::Limits& limits) {
        levels_.push_back(std::make_shared<Seats::Level>());
        levels_.back()->limits = limits;
        seats_.set_levels(levels_);
        return levels_.back();
    }
    // One letter for each outcome: Granted, Queued, Full, Limit.
    std::string request(const Seats::LevelPtr& level, const std::string& flow, int count = 1,
                        std::int64_t width = 1) {
        std::string out;
        for (int i = 0; i < count; ++i) {
            const auto outcome = seats_.request(&claims_.emplace_back(), level, flow, width,
                                                [this, flow] { granted_ += flow; });
            out += std::string_view("GQFL").at(static_cast<std::size_t>(outcome));
        }
        return out;
    }

    Seats seats_;
    std::vector<Seats::LevelPtr> levels_;
    std::deque<Seats::Claim> claims_;
    std::string granted_;
};

TEST_F(SeatsTest, AFlowTakesHalfOfWhatIsFreeAndHasItsOwnQueue) {
    const auto level = add_level({.nominal = 8, .per_flow = 2, .per_level = 3});
    EXPECT_EQ(request(level, "a", 7), "GGGGQQF");
    EXPECT_EQ(request(level, "b", 4), "GGQF");
    EXPECT_EQ(request(level, "c"), "G");
    seats_.release(&claims_[4]);
    EXPECT_EQ(granted_, "");
    for (std::size_t i = 0; i < 2; ++i)
        seats_.release(&claims_[i]);
    EXPECT_EQ(granted_, "a");
    seats_.release(&claims_[7]);
    EXPECT_EQ(granted_, "ab");
}

TEST_F(SeatsTest, TheFlowWithTheFewestSeatsGoesFirst) {
    const auto level = add_level({.nominal = 8, .per_flow = 1, .per_level = 2});
    EXPECT_EQ(request(level, "a"), "G");
    EXPECT_EQ(request(level, "wide", 1, 7), "G");
    EXPECT_EQ(request(level, "a"), "Q");
    EXPECT_EQ(request(level, "b"), "Q");
    seats_.release(&claims_[1]);
    EXPECT_EQ(granted_, "ba");
}

TEST_F(SeatsTest, ALevelBorrowsIdleSeatsUpToItsLimitAndTheLenderKeepsItsOwn) {
    const auto lender = add_level({.nominal = 10, .lendable = 6});
    const auto modest = add_level({.nominal = 2, .borrowable = 2});
    const auto greedy = add_level({.nominal = 2, .borrowable = 100});
    for (const auto& [level, width] : {std::pair(modest, 3), {greedy, 5}, {lender, 9}}) {
        EXPECT_EQ(request(level, "a", 1, width), "G");
        EXPECT_EQ(request(level, "b"), "G");
        EXPECT_EQ(request(level, "c"), "L");
    }
}

TEST_F(SeatsTest, ALevelWithoutSharesRunsOneRequestAtATime) {
    add_level({.nominal = 10, .lendable = 10});
    const auto level = add_level({.borrowable = 100, .per_flow = 1, .per_level = 1});
    EXPECT_EQ(request(level, "a", 3, 50), "GQF");
    seats_.release(&claims_.front());
    EXPECT_EQ(granted_, "a");
    EXPECT_EQ(request(add_level({.exempt = true}), "a", 3, 50), "GGG");
}

TEST_F(SeatsTest, EveryWaitingRequestGetsItsSeatsAndNoneAreLost) {
    for (const std::int64_t n : {0, 3, 20})
        add_level(
            {.nominal = n, .lendable = n / 2, .borrowable = n, .per_flow = 5, .per_level = 20});
    base::Random random(1);
    for (int i = 0; i < 5000; ++i) {
        request(levels_[random.below(3)], std::to_string(random.below(6)), 1,
                static_cast<std::int64_t>(random.between(1, 4)));
        seats_.release(&claims_[claims_.size() - 1 - random.below(std::min(claims_.size(), 80UL))]);
    }
    for (std::size_t released = 1; std::exchange(released, 0) > 0;)
        for (auto& claim : claims_)
            if (claim.is_executing()) {
                seats_.release(&claim);
                ++released;
            }
    for (const auto& level : levels_)
        EXPECT_TRUE(level->used == 0 && level->waiting == 0 && level->flows.empty());
}

TEST(Priorities, TheDefaultsClassifyAsUpstreamsDo) {
    base::Loop loop("test");
    test::MemoryStore store;
    CacheSet caches(loop, store);
    base::Guarded<Seats> seats;
    FairQueue cpu;
    Priorities priorities(caches, seats, cpu, 600);
    const std::string lease = "/apis/coordination.k8s.io/v1/namespaces/n/leases/l";
    const char* const account = "system:serviceaccounts";
    const std::vector<std::array<std::string, 5>> cases{
        {"root", "system:masters", "GET", "/readyz", "exempt"},
        {"system:anonymous", "system:unauthenticated", "GET", "/readyz/etcd", "probes"},
        {"system:anonymous", "system:unauthenticated", "GET", "/readyzz", "global-default"},
        {"system:kube-scheduler", "", "PUT", lease, "system-leader-election"},
        {"system:kube-scheduler", "", "DELETE", lease, "kube-scheduler"},
        {"system:node:n", "system:nodes", "PUT", lease, "system-node-high"},
        {"system:node:n", "system:nodes", "PATCH", "/api/v1/nodes/n/status", "system-node-high"},
        {"system:node:n", "system:nodes", "GET", "/api/v1/nodes/n/proxy", "system-nodes"},
        {"system:serviceaccount:kube-system:a", account, "GET", "/api/v1/pods",
         "kube-system-service-accounts"},
        {"system:serviceaccount:kube-system2:a", account, "PUT", lease, "service-accounts"},
        {"alice", "system:authenticated", "GET", "/api/v1/pods", "global-default"},
        {"impersonated", "", "GET", "/api/v1/pods", "catch-all"}};
    for (const auto& [name, group, method, path, wanted] : cases)
        EXPECT_EQ(priorities.classify({name, "", {group}}, *parse_request(method, path))->name(),
                  wanted)
            << name << " " << path;
    std::string nominal;
    for (const auto& [name, level] : priorities.levels())
        nominal += std::to_string(level->seats->limits.nominal) + " ";
    EXPECT_EQ(nominal, "13 0 49 25 98 74 98 245 ");
}

TEST(RetryAfter, DoublesWhileRejectionsLastAndFallsByOne) {
    RetryAfter retry;
    std::string seen;
    for (int second = 0; second < 10; ++second) {
        for (int i = 0; second < 7 && i < 3; ++i)
            retry.note_rejection();
        retry.tick();
        seen += std::to_string(retry.seconds());
    }
    EXPECT_EQ(seen, "2244448765");
}

TEST(FanOut, DelaysAFlowAfterItsBurstAndNoOther) {
    FanOut fan_out;
    const base::SteadyTime now;
    for (const auto delay : {0s, 0s, 0s, 1s, 2s})
        EXPECT_EQ(fan_out.reserve("hot", 50'000, now, 2s), delay);
    EXPECT_EQ(fan_out.reserve("hot", 50'000, now, 2s), std::nullopt);
    EXPECT_EQ(fan_out.reserve("other", 50'000, now, 2s), 0s);
    EXPECT_EQ(fan_out.reserve("hot", 50'000, now + 3s, 2s), 0s);
}

TEST(Shedding, TakesTheCheapestOfTheHeaviestUserAndSparesLightOnes) {
    const std::vector<Holding> holdings{
        {50, RetryCost::kNone, "light"},  {300, RetryCost::kLow, "second"},
        {500, RetryCost::kMedium, "top"}, {100, RetryCost::kLow, "top"},
        {200, RetryCost::kLow, "top"},    {9000, RetryCost::kHigh, "light"}};
    const auto victims = [&](std::size_t excess) {
        return plan_shedding(holdings, {.excess = excess, .floor = 100}).victims;
    };
    EXPECT_EQ(victims(1), (std::vector<std::size_t>{4, 3, 2}));
    EXPECT_EQ(victims(10'000), (std::vector<std::size_t>{4, 3, 2, 1}));
    EXPECT_EQ(plan_shedding(holdings, {.floor = 100, .most = RetryCost::kHigh}).victims,
              (std::vector<std::size_t>{0, 5}));
}

TEST(MemoryGuard, RejectsTheHeaviestWriterFirstAndAllGrowthAtTheLimit) {
    constexpr std::size_t kLimit = MemoryBudget::kMinLimit;
    std::size_t used = 0;
    MemoryBudget budget(kLimit, [&] { return used; });
    Consumers none;
    MemoryGuard guard(budget, {&none, &none, &none});
    const std::string maps = "/api/v1/namespaces/n/configmaps";
    base::SteadyTime now;
    const auto admitted = [&](std::size_t percent) {
        used = kLimit / 100 * percent;
        guard.check(now += 1s);
        std::string out;
        for (const char* user : {"writer", "other"})
            for (const auto& [method, path] :
                 {std::pair("POST", maps), std::pair("PUT", maps + "/a"), std::pair("GET", maps)})
                out += guard.admits(user, *parse_request(method, path), 100) ? 'y' : 'n';
        return out;
    };
    // Writes through another API worker count too.
    MemoryGuard other_worker(budget, {&none, &none, &none});
    EXPECT_TRUE(other_worker.reserve_growth("writer", kLimit / 4));
    EXPECT_EQ(admitted(70), "yyyyyy");
    EXPECT_EQ(admitted(85), "nyyyyy");
    EXPECT_EQ(admitted(95), "nyynyy");
    EXPECT_TRUE(guard.reserve_growth("other", 200 << 10));
    EXPECT_FALSE(guard.reserve_growth("other", 200 << 10));
    EXPECT_TRUE(guard.reserve_growth("a node", 100));
    for (int second = 0; second < 3; ++second) {
        EXPECT_FALSE(budget.is_full_of_stored_objects());
        budget.tick();
    }
    EXPECT_TRUE(budget.is_full_of_stored_objects());
    EXPECT_EQ(admitted(50), "yyyyyy");
    budget.tick();
    EXPECT_FALSE(budget.is_full_of_stored_objects());
}

TEST(MemoryGuard, MoreNamesGetNoMoreMemory) {
    constexpr std::size_t kLimit = MemoryBudget::kMinLimit;
    std::size_t used = 0;
    MemoryBudget budget(kLimit, [&] { return used; });
    Consumers none;
    MemoryGuard guard(budget, {&none, &none, &none});
    const auto writers = [&](const std::string& prefix) {
        int out = 0;
        for (int i = 0; i < 100; ++i)
            out += guard.reserve_growth(prefix + std::to_string(i), 128 << 10) ? 1 : 0;
        return out;
    };
    base::SteadyTime now;
    EXPECT_EQ(writers("system:serviceaccount:t:old"), 100);
    used = kLimit / 100 * 85;
    guard.check(now += 1s);
    EXPECT_EQ(writers("system:serviceaccount:t:new"), 2);
    EXPECT_EQ(writers("system:serviceaccount:kube-system:"), 100);
    used = kLimit;
    guard.check(now += 1s);
    EXPECT_EQ(writers("user"), 30);
}

TEST(Ledger, CountsUsersTogetherWhileItIsFull) {
    Ledger ledger;
    const std::string name(Ledger::kMaxBytes / 5, 'x');
    EXPECT_EQ(ledger.find(name + "1", "get", "pods")->user, name + "1");
    ledger.find(name + "2", "get", "pods");
    EXPECT_EQ(ledger.find(name + "3", "get", "pods")->user, "other");
    ledger.rotate(1);
    EXPECT_EQ(ledger.find(name + "3", "get", "pods")->user, name + "3");
}

TEST(Waiter, AnIpv6NetworkIsOneSource) {
    const auto holder = [](const char* address) {
        net::Request request;
        request.remote_address = address;
        return Waiter::unauthenticated(request).holder;
    };
    EXPECT_EQ(holder("10.0.0.1:1"), holder("10.0.0.1:2"));
    EXPECT_NE(holder("[::ffff:10.0.0.1]:1"), holder("[::ffff:10.0.0.2]:1"));
    EXPECT_EQ(holder("[2001:db8::1]:1"), holder("[2001:db8::ffff:2]:1"));
    EXPECT_NE(holder("[2001:db8::1]:1"), holder("[2001:db8:0:1::1]:1"));
}

}  // namespace
}  // namespace apiserver::flow
