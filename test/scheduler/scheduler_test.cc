#include "scheduler/scheduler.h"

#include "api/proto/core_v1_event.pb.h"
#include "test/scheduler/fixture.h"

namespace {

using api::core::Pod;
using test::node;
using test::pod;

class SchedulerTest : public test::SchedulerFixture {};

TEST_F(SchedulerTest, BindsWhenThereIsRoomAndSaysWhenThereIsNone) {
    test::on_loop(loop, [this]() -> base::Awaitable<void> {
        auto scheduler = make();
        server->put(node("n1", "1"));
        scheduler->start();
        (void)co_await client->create<Pod>(pod("first", "1"));
        EXPECT_TRUE(co_await test::eventually([this] { return node_of("first") == "n1"; }));
        (void)co_await client->create<Pod>(pod("second", "1"));
        auto refused = [this] {
            const auto p = server->find<Pod>("default/second");
            return p->status().conditions_size() == 1 &&
                   p->status().conditions(0).reason() == "Unschedulable" &&
                   p->status().conditions(0).message() ==
                       "0/1 nodes are available: 1 Insufficient cpu. preemption: 0/1 nodes are "
                       "available: 1 No preemption victims found for incoming pod.";
        };
        EXPECT_TRUE(co_await test::eventually(refused));
        auto events = [this] {
            std::set<std::string> reasons;
            for (const auto& event : server->all<api::core::Event>())
                reasons.insert(event->reason() + ": " + event->message());
            return reasons.count("Scheduled: Successfully assigned default/first to n1") == 1 &&
                   reasons.count(
                       "FailedScheduling: 0/1 nodes are available: 1 Insufficient cpu. preemption: "
                       "0/1 nodes are available: 1 No preemption victims found for incoming "
                       "pod.") == 1;
        };
        EXPECT_TRUE(co_await test::eventually(events));
        server->put(node("n2", "1"));
        EXPECT_TRUE(co_await test::eventually([this] { return node_of("second") == "n2"; }));
        (void)co_await client->create<Pod>(pod("third", "1"));
        (void)co_await base::sleep_for(base::Millis(50));
        EXPECT_EQ(node_of("third"), "");
        server->erase(api::resource_of<Pod>(), "default/first");
        EXPECT_TRUE(co_await test::eventually([this] { return node_of("third") == "n1"; }));
        co_await scheduler->stop();
    });
}

TEST_F(SchedulerTest, SaysThatThereIsNoRoomThoughOthersWriteThePod) {
    test::on_loop(loop, [this]() -> base::Awaitable<void> {
        auto scheduler = make();
        int others = 2;
        server->reactor = [&](const test::Call& a) -> std::optional<base::Error> {
            if (a.verb == "update" && a.subresource == "status" && others-- > 0) {
                auto changed = api::copy(*server->find<Pod>("default/p"));
                (*changed->mutable_metadata()->mutable_annotations())["n"] = std::to_string(others);
                server->put(changed);
            }
            return std::nullopt;
        };
        scheduler->start();
        (void)co_await client->create<Pod>(pod("p"));
        auto said = [this] {
            return server->find<Pod>("default/p")->status().conditions_size() == 1;
        };
        EXPECT_TRUE(co_await test::eventually(said));
        co_await scheduler->stop();
    });
}

TEST_F(SchedulerTest, SaysOnceWhyAPodWaitsHoweverOftenItIsTried) {
    test::on_loop(loop, [this]() -> base::Awaitable<void> {
        auto scheduler = make();
        server->put(node("n1", "1"));
        scheduler->start();
        (void)co_await client->create<Pod>(pod("large", "2"));
        auto said = [this] { return server->count("create", "events") == 1; };
        EXPECT_TRUE(co_await test::eventually(said));
        for (int i = 0; i < 10; ++i) {  // room that does not help
            auto gone = pod("gone");
            gone->mutable_spec()->set_nodename("n1");
            server->put(gone);
            (void)co_await base::sleep_for(base::Millis(20));
            server->erase(api::resource_of<Pod>(), "default/gone");
        }
        EXPECT_EQ(server->count("create", "events") + server->count("update", "events"), 1);
        co_await scheduler->stop();
    });
}

TEST_F(SchedulerTest, NeverOverbooksWhileBindingsAreUnderWayOrFail) {
    test::on_loop(loop, [this]() -> base::Awaitable<void> {
        auto scheduler = make();
        for (int i = 0; i < 10; ++i)
            server->put(node("n" + std::to_string(i), "2"));
        int failures = 5;
        server->reactor = [&](const test::Call& a) -> std::optional<base::Error> {
            if (a.subresource == "binding" && failures-- > 0) return base::unavailable("no quorum");
            return std::nullopt;
        };
        scheduler->start();
        for (int i = 0; i < 20; ++i)
            (void)co_await client->create<Pod>(pod("p" + std::to_string(i), "1"));
        auto all_bound = [this] {
            for (int i = 0; i < 20; ++i)
                if (node_of("p" + std::to_string(i)).empty()) return false;
            return true;
        };
        EXPECT_TRUE(co_await test::eventually(all_bound));
        std::map<std::string, int> on_node;
        for (const auto& p : server->all<Pod>())
            ++on_node[p->spec().nodename()];
        for (const auto& [name, count] : on_node)
            EXPECT_EQ(count, 2) << name;
        co_await scheduler->stop();
    });
}

TEST_F(SchedulerTest, LeavesOthersPodsAndGatedPodsAlone) {
    test::on_loop(loop, [this]() -> base::Awaitable<void> {
        auto scheduler = make();
        server->put(node("n1"));
        auto others = pod("others");
        others->mutable_spec()->set_schedulername("another");
        auto gated = pod("gated");
        gated->mutable_spec()->add_schedulinggates()->set_name("wait");
        server->put(others);
        server->put(gated);
        server->put(pod("mine"));
        scheduler->start();
        EXPECT_TRUE(co_await test::eventually([this] { return node_of("mine") == "n1"; }));
        EXPECT_EQ(node_of("others"), "");
        EXPECT_EQ(node_of("gated"), "");
        auto open = api::copy(*server->find<Pod>("default/gated"));
        open->mutable_spec()->clear_schedulinggates();
        server->put(open);
        EXPECT_TRUE(co_await test::eventually([this] { return node_of("gated") == "n1"; }));
        co_await scheduler->stop();
    });
}

TEST_F(SchedulerTest, PreemptsLessImportantPodsAndTakesTheirPlace) {
    test::on_loop(loop, [this]() -> base::Awaitable<void> {
        auto scheduler = make();
        server->put(node("n1", "1"));
        scheduler->start();
        (void)co_await client->create<Pod>(pod("low", "1"));
        EXPECT_TRUE(co_await test::eventually([this] { return node_of("low") == "n1"; }));
        auto high = pod("high", "1");
        high->mutable_spec()->set_priority(10);
        (void)co_await client->create<Pod>(high);
        auto leaving = [this] {
            const auto low = server->find<Pod>("default/low");
            const auto p = server->find<Pod>("default/high");
            const auto& conditions = low->status().conditions();
            return low->metadata().deletiongraceperiodseconds() == 30 &&
                   std::ranges::count(conditions, "PodScheduled", &api::core::PodCondition::type) ==
                       1 &&
                   std::ranges::any_of(conditions,
                                       [](const auto& c) {
                                           return c.type() == "DisruptionTarget" &&
                                                  c.reason() == "PreemptionByScheduler";
                                       }) &&
                   p->status().nominatednodename() == "n1";
        };
        EXPECT_TRUE(co_await test::eventually(leaving));
        // The room is not for others, and nobody else has to go.
        (void)co_await client->create<Pod>(pod("late", "1"));
        (void)co_await base::sleep_for(base::Millis(100));
        EXPECT_EQ(server->count("delete", "pods"), 1);
        server->erase(api::resource_of<Pod>(), "default/low");
        EXPECT_TRUE(co_await test::eventually([this] { return node_of("high") == "n1"; }));
        EXPECT_EQ(node_of("late"), "");
        auto told = [this] {
            const auto uid = server->find<Pod>("default/high")->metadata().uid();
            for (const auto& event : server->all<api::core::Event>())
                if (event->reason() == "Preempted" &&
                    event->message() == "Preempted by pod " + uid + " on node n1")
                    return true;
            return false;
        };
        EXPECT_TRUE(co_await test::eventually(told));
        co_await scheduler->stop();
    });
}

class NominatedPodTest : public SchedulerTest {
  protected:
    static std::shared_ptr<Pod> bound(const char* name, const char* node_name) {
        auto out = pod(name, "1");
        out->mutable_spec()->set_nodename(node_name);
        return out;
    }
    static std::shared_ptr<Pod> avoiding(const char* name, const char* app) {
        auto out = pod(name);
        auto* term = out->mutable_spec()
                         ->mutable_affinity()
                         ->mutable_podantiaffinity()
                         ->add_requiredduringschedulingignoredduringexecution();
        term->set_topologykey("kubernetes.io/hostname");
        (*term->mutable_labelselector()->mutable_matchlabels())["app"] = app;
        return out;
    }
    base::Awaitable<bool> is_nominated_to(const char* node_name) {
        return test::eventually([this, node_name] {
            return server->find<Pod>("default/high")->status().nominatednodename() == node_name;
        });
    }
    // The pod `high` waits for its victim on n1.
    base::Awaitable<void> start() {
        scheduler_ = make();
        server->put(node("n1", "1"));
        server->put(bound("low1", "n1"));
        auto high = pod("high", "1");
        high->mutable_spec()->set_priority(10);
        (*high->mutable_metadata()->mutable_labels())["app"] = "old";
        server->put(high);
        scheduler_->start();
        EXPECT_TRUE(co_await is_nominated_to("n1"));
    }
    base::Awaitable<void> stop() {
        co_await scheduler_->stop();
        scheduler_.reset();
    }
    base::Awaitable<void> add_full_node() {
        server->put(bound("low2", "n2"));
        (void)co_await base::sleep_for(base::Millis(100));
        server->put(node("n2", "1"));
        (void)co_await base::sleep_for(base::Millis(100));
    }

    std::unique_ptr<scheduler::Scheduler> scheduler_;
};

TEST_F(NominatedPodTest, PreemptsElsewhereWhenItsNodeIsDeleted) {
    test::on_loop(loop, [this]() -> base::Awaitable<void> {
        co_await start();
        co_await add_full_node();
        server->erase(api::resource_of<api::core::Node>(), "n1");
        EXPECT_TRUE(co_await is_nominated_to("n2"));
        co_await stop();
    });
}

TEST_F(NominatedPodTest, PreemptsElsewhereWhenItsRoomIsTaken) {
    test::on_loop(loop, [this]() -> base::Awaitable<void> {
        co_await start();
        co_await add_full_node();
        auto intruder = bound("intruder", "n1");
        intruder->mutable_spec()->set_priority(20);
        server->put(intruder);
        server->erase(api::resource_of<Pod>(), "default/low1");
        EXPECT_TRUE(co_await is_nominated_to("n2"));
        co_await stop();
    });
}

TEST_F(NominatedPodTest, PreemptsElsewhereWhenItsNodeIsCordoned) {
    test::on_loop(loop, [this]() -> base::Awaitable<void> {
        co_await start();
        co_await add_full_node();
        auto cordoned = node("n1", "1");
        cordoned->mutable_spec()->set_unschedulable(true);
        server->put(cordoned);
        EXPECT_TRUE(co_await is_nominated_to("n2"));
        co_await stop();
    });
}

TEST_F(NominatedPodTest, NoLongerRepelsOthersOnceItIsOusted) {
    test::on_loop(loop, [this]() -> base::Awaitable<void> {
        co_await start();
        server->put(avoiding("avoids-old", "old"));
        EXPECT_TRUE(co_await test::eventually([this] {
            return server->find<Pod>("default/avoids-old")->status().conditions_size() == 1;
        }));
        auto higher = pod("higher", "1");
        higher->mutable_spec()->set_priority(20);
        server->put(higher);
        EXPECT_TRUE(co_await test::eventually([this] { return node_of("avoids-old") == "n1"; }));
        co_await stop();
    });
}

TEST_F(NominatedPodTest, RepelsOthersByItsCurrentLabels) {
    test::on_loop(loop, [this]() -> base::Awaitable<void> {
        co_await start();
        server->put(avoiding("avoids-old", "old"));
        EXPECT_TRUE(co_await test::eventually([this] {
            return server->find<Pod>("default/avoids-old")->status().conditions_size() == 1;
        }));
        auto high = api::copy(*server->find<Pod>("default/high"));
        (*high->mutable_metadata()->mutable_labels())["app"] = "new";
        server->put(high);
        server->put(avoiding("avoids-new", "new"));
        EXPECT_TRUE(co_await test::eventually([this] { return node_of("avoids-old") == "n1"; }));
        (void)co_await base::sleep_for(base::Millis(100));
        EXPECT_EQ(node_of("avoids-new"), "");
        co_await stop();
    });
}

TEST_F(SchedulerTest, TriesAgainWhenAVictimCannotBeDeleted) {
    test::on_loop(loop, [this]() -> base::Awaitable<void> {
        auto scheduler = make();
        auto low = pod("low", "1");
        low->mutable_spec()->set_nodename("n1");
        low->mutable_spec()->set_terminationgraceperiodseconds(0);
        server->put(low);
        server->put(node("n1", "1"));
        std::vector<std::chrono::steady_clock::time_point> tries;
        server->reactor = [&](const test::Call& a) -> std::optional<base::Error> {
            if (a.verb != "delete") return std::nullopt;
            tries.push_back(std::chrono::steady_clock::now());
            if (tries.size() < 4) return base::unavailable("no quorum");
            return std::nullopt;
        };
        scheduler->start();
        auto high = pod("high", "1");
        high->mutable_spec()->set_priority(10);
        (void)co_await client->create<Pod>(high);
        EXPECT_TRUE(co_await test::eventually([this] { return node_of("high") == "n1"; }));
        EXPECT_GE(tries.at(3) - tries.at(0), base::Millis(20 + 40 + 50)) << "it backs off";
        co_await scheduler->stop();
    });
}

TEST_F(SchedulerTest, EachProfileHasPodsOfItsOwn) {
    test::on_loop(loop, [this]() -> base::Awaitable<void> {
        scheduler::SchedulerOptions options;
        options.identity = "me";
        options.configuration =
            scheduler::read_configuration(
                "{apiVersion: kubescheduler.config.k8s.io/v1, kind: KubeSchedulerConfiguration, "
                "profiles: [{schedulerName: default-scheduler}, {schedulerName: careless, plugins: "
                "{filter: {disabled: [{name: NodeResourcesFit}]}}}]}")
                .value();
        auto scheduler = std::make_unique<scheduler::Scheduler>(loop, server, std::move(options));
        server->put(node("n1", "1"));
        scheduler->start();
        (void)co_await client->create<Pod>(pod("careful", "2"));
        auto careless = pod("careless", "2");
        careless->mutable_spec()->set_schedulername("careless");
        (void)co_await client->create<Pod>(careless);
        EXPECT_TRUE(co_await test::eventually([this] { return node_of("careless") == "n1"; }));
        EXPECT_EQ(node_of("careful"), "");
        co_await scheduler->stop();
    });
}

}  // namespace
