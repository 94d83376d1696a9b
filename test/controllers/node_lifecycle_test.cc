// Nodes that fall silent, and what becomes of their pods.

#include "controllers/nodes/node_lifecycle.h"

#include "api/proto/coordination_v1.pb.h"
#include "api/status.h"
#include "apiserver/server.h"
#include "base/virtual_time.h"
#include "controllers/nodes/heartbeat_backlog.h"
#include "controllers/nodes/pod_gc.h"
#include "test/apiserver/live_store.h"
#include "test/controllers/fixture.h"

namespace {

using api::coordination::Lease;
using api::core::Node;
using api::core::Pod;
using test::pod;

class NodeLifecycleTest : public test::Cluster {
  protected:
    std::shared_ptr<Lease> lease(const std::string& node, int renewals = 0) const {
        auto out = std::make_shared<Lease>();
        out->mutable_metadata()->set_namespace_("kube-node-lease");
        out->mutable_metadata()->set_name(node);
        out->mutable_spec()->set_leasetransitions(renewals);
        return out;
    }
    // What a node that lives does, until the group stops.
    base::Awaitable<void> renew(base::TaskGroup* group, std::string node) {
        for (int i = 1; !group->stopping(); ++i) {
            server_->put(lease(node, i));
            (void)co_await base::sleep_for(base::Millis(20));
        }
    }
};

bool tainted(const Node& node, const std::string& key) {
    for (const auto& taint : node.spec().taints())
        if (taint.key() == key) return true;
    return false;
}

TEST_F(NodeLifecycleTest, ASilentNodeIsTaintedItsPodsGoAndItComesBack) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        server_->put(node("n1"));
        server_->put(node("n2"));
        server_->put(lease("n1"));
        base::TaskGroup others(loop_);
        others.spawn("n2", renew(&others, "n2"));
        auto patient = pod("patient", "n1");
        auto* toleration = patient->mutable_spec()->add_tolerations();
        toleration->set_operator_("Exists");
        toleration->set_tolerationseconds(3600);
        server_->put(patient);
        server_->put(pod("plain", "n1"));
        set_ready(*server_->find<Pod>("default/patient"));
        std::vector<std::unique_ptr<api::Controller>> all;
        all.push_back(controllers::make_node_lifecycle(loop_, client_, *informers_, *events_,
                                                       base::Millis(400)));
        all.push_back(controllers::make_taint_eviction(loop_, client_, *informers_, *events_));
        co_await start(std::move(all));
        for (int i = 0; i < 8; ++i) {  // it reports: nothing happens
            server_->put(lease("n1", i + 1));
            (void)co_await base::sleep_for(base::Millis(100));
            EXPECT_FALSE(tainted(*server_->find<Node>("n1"), "node.kubernetes.io/unreachable"));
        }
        auto lost = [this] {
            const auto n = server_->find<Node>("n1");
            return n->status().conditions(0).status() == "Unknown" &&
                   tainted(*n, "node.kubernetes.io/unreachable");
        };
        EXPECT_TRUE(co_await test::eventually(lost));
        auto evicted = [this] {
            return api::is_deleting(*server_->find<Pod>("default/plain")) &&
                   !controllers::is_ready(*server_->find<Pod>("default/patient"));
        };
        EXPECT_TRUE(co_await test::eventually(evicted));
        EXPECT_FALSE(api::is_deleting(*server_->find<Pod>("default/patient")));
        auto back = api::copy(*server_->find<Node>("n1"));
        back->mutable_status()->mutable_conditions(0)->set_status("True");
        back->mutable_status()->mutable_conditions(0)->mutable_lastheartbeattime()->set_seconds(9);
        server_->put(back);
        auto clean = [this] { return server_->find<Node>("n1")->spec().taints().empty(); };
        EXPECT_TRUE(co_await test::eventually(clean));
        co_await others.stop();
        co_await stop();
    });
}

TEST_F(NodeLifecycleTest, WhenAllNodesAreSilentNoPodIsEvicted) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        server_->put(node("n1"));
        server_->put(node("n2"));
        co_await start(controllers::make_node_lifecycle(loop_, client_, *informers_, *events_,
                                                        base::Millis(400)));
        auto evicts = [this](const char* name) {
            for (const auto& taint : server_->find<Node>(name)->spec().taints())
                if (taint.effect() == "NoExecute") return true;
            return false;
        };
        auto kept_out_only = [&] {
            return tainted(*server_->find<Node>("n1"), "node.kubernetes.io/unreachable") &&
                   tainted(*server_->find<Node>("n2"), "node.kubernetes.io/unreachable") &&
                   !evicts("n1") && !evicts("n2");
        };
        EXPECT_TRUE(co_await test::eventually(kept_out_only));
        // One comes back: then it is the other that is broken.
        base::TaskGroup others(loop_);
        others.spawn("n2", renew(&others, "n2"));
        auto back = api::copy(*server_->find<Node>("n2"));
        back->mutable_status()->mutable_conditions(0)->set_status("True");
        back->mutable_status()->mutable_conditions(0)->mutable_lastheartbeattime()->set_seconds(9);
        server_->put(back);
        EXPECT_TRUE(co_await test::eventually([&] { return evicts("n1"); }));
        EXPECT_FALSE(evicts("n2"));
        co_await others.stop();
        co_await stop();
    });
}

// The server has restarted, and hears one of its kubelets every second. The last node has failed.
TEST_F(NodeLifecycleTest, NodesThatWaitToBeHeardStayReady) {
    constexpr int kNodes = 100;
    constexpr base::Millis kGrace{50'000};
    base::VirtualTime time(1);
    apiserver::ApiServerOptions options;
    options.insecure = true;
    const auto store = std::make_shared<test::LiveStore>();
    bool is_done = false;
    const auto body = [&]() -> base::Awaitable<void> {
        apiserver::ApiServer server(time.loop(), store, options);
        EXPECT_TRUE(server.start());
        EXPECT_TRUE(co_await test::eventually([&] { return server.ready(); }));
        const auto client = server.make_client(apiserver::User::internal("test"));
        std::vector<api::Ptr<Lease>> leases;
        for (int i = 0; i < kNodes; ++i) {
            const auto first = lease("n" + std::to_string(i));
            first->mutable_spec()->set_leasedurationseconds(40);
            *first->mutable_spec()->mutable_renewtime() = api::to_micro_time(api::wall_now());
            EXPECT_TRUE(co_await client->create<Node>(node(first->metadata().name())));
            leases.push_back(*co_await client->create<Lease>(first));
        }
        (void)co_await base::sleep_for(base::Millis(20'000));
        api::Informers informers(time.loop(), client, test::small_caches);
        api::EventRecorder events(time.loop(), client, {});
        const auto controller =
            controllers::make_node_lifecycle(time.loop(), client, informers, events, kGrace);
        std::set<std::string> marked;
        informers.of<Node>().on_change([&](const auto&, const api::ObjectPtr& now) {
            if (api::as<Node>(*now).status().conditions(0).status() != "True")
                marked.insert(api::meta_of(*now).name());
        });
        informers.start();
        (void)co_await informers.wait_synced();
        controller->start();
        for (int second = 0; second < kNodes - 1 + 10; ++second) {
            (void)co_await base::sleep_for(base::Millis(1000));
            EXPECT_TRUE(second != kNodes - 1 || marked.empty());
            for (int i = second % 10; i <= std::min(second, kNodes - 2); i += 10) {
                const auto next = api::copy(*leases[i]);
                *next->mutable_spec()->mutable_renewtime() = api::to_micro_time(api::wall_now());
                leases[i] = *co_await client->update<Lease>(next);
            }
        }
        EXPECT_EQ(marked, std::set<std::string>{"n99"});
        co_await controller->stop();
        co_await informers.stop();
        co_await server.stop(base::Millis(0));
    };
    boost::asio::co_spawn(time.loop().context(), body(),
                          [&](const std::exception_ptr& failure) { is_done = !failure; });
    EXPECT_TRUE(time.run_until([&] { return is_done; }, std::chrono::minutes(5)));
}

TEST(HeartbeatBacklog, NeedsManyNodesAndDelaysByAtMostThreeGracePeriods) {
    const base::Millis grace(40'000);
    const base::SteadyTime seen;
    const auto deadline_after = [&](int nodes, int every_s) {
        controllers::HeartbeatBacklog backlog(grace);
        for (int i = 0; i < 300; ++i) {
            const auto now = seen + std::chrono::seconds(i * every_s);
            if (now > backlog.deadline(seen)) break;
            backlog.note_late_renewal(std::to_string(i % nodes), now);
        }
        return backlog.deadline(seen) - seen;
    };
    EXPECT_EQ(deadline_after(9, 1), grace);
    EXPECT_EQ(deadline_after(100, 2), grace);
    EXPECT_EQ(deadline_after(100, 1), 4 * grace);
}

TEST(EvictionPause, GrowsWithThePartOfTheNodesThatIsLost) {
    using std::chrono::seconds;
    EXPECT_EQ(controllers::eviction_pause(3, 2), seconds(10));
    EXPECT_EQ(controllers::eviction_pause(10, 5), seconds(10));
    EXPECT_EQ(controllers::eviction_pause(10, 6), std::nullopt);
    EXPECT_EQ(controllers::eviction_pause(100, 60), seconds(100));
    EXPECT_EQ(controllers::eviction_pause(4, 4), seconds(10));
    EXPECT_EQ(controllers::eviction_pause(100, 100), seconds(10));
    EXPECT_EQ(controllers::eviction_pause(20, 11), std::nullopt);
    EXPECT_EQ(controllers::eviction_pause(10, 1, {.rate = 0}), std::nullopt);
    EXPECT_EQ(controllers::eviction_pause(10, 6, {.rate = 1, .unhealthy_zone_fraction = 0.7}),
              seconds(1));
    EXPECT_EQ(controllers::eviction_pause(10, 6, {.secondary_rate = 0.5, .large_zone_nodes = 9}),
              seconds(2));
}

class ZoneTest : public NodeLifecycleTest {
  protected:
    void add_zone(const std::string& zone, int ready, int not_ready, const char* label = nullptr) {
        for (int i = 0; i < ready + not_ready; ++i) {
            auto n = node(zone + std::to_string(i), i < ready);
            auto& labels = *n->mutable_metadata()->mutable_labels();
            labels["topology.kubernetes.io/zone"] = zone;
            if (label != nullptr) labels[label] = "";
            server_->put(n);
        }
    }
    // Runs the controller until it has handled every node; returns the zone of each NoExecute
    // taint.
    base::Awaitable<std::string> evicting_zones() {
        co_await start(controllers::make_node_lifecycle(loop_, client_, *informers_, *events_,
                                                        base::Millis(3'600'000)));
        auto handled = [this] {
            return std::ranges::all_of(server_->all<Node>(), [](const auto& n) {
                return n->status().conditions(0).status() == "True" || !n->spec().taints().empty();
            });
        };
        EXPECT_TRUE(co_await test::eventually(handled));
        std::string out;
        for (const auto& n : server_->all<Node>())
            for (const auto& taint : n->spec().taints())
                if (taint.effect() == "NoExecute") out += n->metadata().name().front();
        co_await stop();
        co_return out;
    }
};

TEST_F(ZoneTest, EachZoneHasItsOwnStateAndRate) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        add_zone("a", 1, 4);  // partly disrupted and small: no eviction
        add_zone("b", 0, 4);  // down: its pods move to the other zones
        add_zone("c", 3, 2);
        EXPECT_EQ(co_await evicting_zones(), "bc");
    });
}

TEST_F(ZoneTest, AnExcludedNodeDoesNotHideThatAllOthersAreDown) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        add_zone("a", 1, 0, "node.kubernetes.io/exclude-disruption");
        add_zone("b", 0, 2);
        EXPECT_EQ(co_await evicting_zones(), "");
    });
}

TEST_F(ZoneTest, PodsKeepTheirReadinessWhileTheKubeletReportsNotReady) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        add_zone("a", 1, 1);
        server_->put(pod("p", "a1"));
        set_ready(*server_->find<Pod>("default/p"));
        EXPECT_EQ(co_await evicting_zones(), "a");
        EXPECT_TRUE(controllers::is_ready(*server_->find<Pod>("default/p")));
    });
}

TEST_F(NodeLifecycleTest, AStalledLeaseCacheDoesNotMakeANodeUnknown) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        server_->put(node("n1"));
        server_->put(lease("n1"));
        server_->hold(&api::resource_of<Lease>());
        auto controller = controllers::make_node_lifecycle(loop_, client_, *informers_, *events_,
                                                           base::Millis(100));
        informers_->start();
        (void)co_await informers_->wait_synced();
        server_->put(lease("n1", 1));
        co_await start(std::move(controller));
        EXPECT_TRUE(
            co_await test::eventually([this] { return server_->count("get", "leases") > 1; }));
        auto status = [this] { return server_->find<Node>("n1")->status().conditions(0).status(); };
        EXPECT_EQ(status(), "True");
        server_->hold(nullptr);
        EXPECT_TRUE(co_await test::eventually([&] { return status() == "Unknown"; }));
        co_await stop();
    });
}

TEST_F(NodeLifecycleTest, PodsOfANodeThatIsGoneAreFailedAndDeleted) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        server_->put(node("stays"));
        server_->put(node("goes"));
        server_->put(node("comes-back"));
        server_->put(pod("a", "stays"));
        server_->put(pod("b", "goes"));
        server_->put(pod("c", "comes-back"));
        server_->put(pod("d", "never-was"));
        server_->put(pod("unbound"));
        bool failed_first = false;
        auto on_pod = [&failed_first](const api::ObjectPtr& before, const api::ObjectPtr& now) {
            if (now == nullptr && api::meta_of(*before).name() == "b")
                failed_first = api::as<Pod>(*before).status().phase() == "Failed";
        };
        informers_->of<Pod>().on_change(on_pod);
        co_await start(controllers::make_pod_gc(loop_, client_, *informers_, base::Millis(300)));
        server_->erase(api::resource_of<Node>(), "goes");
        server_->erase(api::resource_of<Node>(), "comes-back");
        (void)co_await base::sleep_for(base::Millis(100));
        server_->put(node("comes-back"));
        auto gone = [this] {
            return server_->find<Pod>("default/b") == nullptr &&
                   server_->find<Pod>("default/d") == nullptr;
        };
        EXPECT_TRUE(co_await test::eventually(gone));
        EXPECT_TRUE(co_await test::eventually([&] { return failed_first; }));
        (void)co_await base::sleep_for(base::Millis(300));
        for (const char* name : {"default/a", "default/c", "default/unbound"})
            EXPECT_NE(server_->find<Pod>(name), nullptr) << name;
        co_await stop();
    });
}

TEST_F(NodeLifecycleTest, PodsThatShouldEndOnANodeOutOfServiceAreGone) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        server_->put(node("off", false));
        server_->put(pod("ending", "off"));
        server_->put(pod("stays", "off"));
        co_await start(controllers::make_pod_gc(loop_, client_, *informers_, base::Millis(300)));
        (void)co_await client_->remove<Pod>("default", "ending");
        EXPECT_TRUE(api::is_deleting(*server_->find<Pod>("default/ending")));
        auto marked = api::copy(*server_->find<Node>("off"));
        marked->mutable_spec()->add_taints()->set_key("node.kubernetes.io/out-of-service");
        server_->put(marked);
        auto fresh = node("new", false);
        *fresh->mutable_spec() = marked->spec();
        server_->put(fresh);
        auto gone = [this] { return server_->find<Pod>("default/ending") == nullptr; };
        EXPECT_TRUE(co_await test::eventually(gone));
        EXPECT_NE(server_->find<Pod>("default/stays"), nullptr);
        co_await stop();
    });
}

TEST_F(NodeLifecycleTest, AnUnscheduledPodThatAFinalizerHoldsIsMarkedFailed) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        auto held = pod("held");
        held->mutable_metadata()->add_finalizers("batch.kubernetes.io/job-tracking");
        server_->put(held);
        co_await start(controllers::make_pod_gc(loop_, client_, *informers_, base::Millis(300)));
        (void)co_await client_->remove<Pod>("default", "held");
        auto failed = [this] {
            return server_->find<Pod>("default/held")->status().phase() == "Failed";
        };
        EXPECT_TRUE(co_await test::eventually(failed));
        co_await stop();
    });
}

TEST_F(NodeLifecycleTest, OfTooManyFinishedPodsTheOldestGo) {
    static constexpr std::size_t kMost = 10;
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        server_->put(node("n1"));
        for (std::size_t i = 0; i < kMost + 2; ++i) {
            auto done = pod("p" + std::to_string(i), "n1");
            done->mutable_status()->set_phase("Succeeded");
            done->mutable_metadata()->mutable_creationtimestamp()->set_seconds(
                static_cast<std::int64_t>(i) + 1);
            server_->put(done);
        }
        co_await start(
            controllers::make_pod_gc(loop_, client_, *informers_, base::Millis(300), kMost));
        auto fewer = [this] {
            return server_->find<Pod>("default/p0") == nullptr &&
                   server_->find<Pod>("default/p1") == nullptr;
        };
        EXPECT_TRUE(co_await test::eventually(fewer));
        EXPECT_EQ(server_->all<Pod>().size(), kMost);
        co_await stop();
    });
}

TEST_F(NodeLifecycleTest, EvictionTimesFollowTheTolerations) {
    const auto now = api::wall_now();
    Node n = *node("n1", false);
    EXPECT_TRUE(controllers::set_condition_taints(&n, now));
    EXPECT_FALSE(controllers::set_condition_taints(&n, now));
    EXPECT_TRUE(tainted(n, "node.kubernetes.io/not-ready"));
    auto p = pod("p", "n1");
    using std::chrono::seconds;
    EXPECT_EQ(controllers::toleration_period(*p, n), seconds(0));
    auto* first = p->mutable_spec()->add_tolerations();
    first->set_key("node.kubernetes.io/not-ready");
    first->set_operator_("Exists");
    auto* second = p->mutable_spec()->add_tolerations();
    second->set_operator_("Exists");
    second->set_tolerationseconds(3);
    EXPECT_EQ(controllers::toleration_period(*p, n), std::nullopt);
    first->set_tolerationseconds(300);
    EXPECT_EQ(controllers::toleration_period(*p, n), seconds(300));
    auto* other = n.mutable_spec()->add_taints();
    other->set_key("other");
    other->set_effect("NoExecute");
    EXPECT_EQ(controllers::toleration_period(*p, n), seconds(3));
}

TEST_F(NodeLifecycleTest, TimeWithoutAControllerDoesNotUseUpAToleration) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        auto n = node("n1");
        auto* taint = n->mutable_spec()->add_taints();
        taint->set_key("broken");
        taint->set_effect("NoExecute");
        taint->mutable_timeadded()->set_seconds(1000);
        server_->put(n);
        const std::map<std::string, std::int64_t> seconds{{"a", 300}, {"b", INT64_MAX}, {"c", 0}};
        for (const auto& [name, tolerated] : seconds) {
            auto p = pod(name, "n1");
            p->mutable_metadata()->mutable_creationtimestamp()->set_seconds(1);
            auto* toleration = p->mutable_spec()->add_tolerations();
            toleration->set_operator_("Exists");
            toleration->set_tolerationseconds(tolerated);
            server_->put(p);
        }
        co_await start(controllers::make_taint_eviction(loop_, client_, *informers_, *events_));
        auto evicted = [this] { return api::is_deleting(*server_->find<Pod>("default/c")); };
        EXPECT_TRUE(co_await test::eventually(evicted));
        for (const char* key : {"default/a", "default/b"})
            EXPECT_EQ(controllers::pod_condition(*server_->find<Pod>(key), "DisruptionTarget"),
                      nullptr)
                << key;
        co_await stop();
    });
}

TEST_F(NodeLifecycleTest, ALongerTolerationNeverBringsTheEvictionForward) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        const auto taint = [this](std::initializer_list<const char*> keys) {
            auto n = node("n1");
            for (const char* key : keys) {
                auto* one = n->mutable_spec()->add_taints();
                one->set_key(key);
                one->set_effect("NoExecute");
            }
            server_->put(n);
        };
        auto p = pod("p", "n1");
        for (const auto& [key, seconds] : {std::pair("a", 3600), {"b", 1}, {"c", 2}}) {
            auto* toleration = p->mutable_spec()->add_tolerations();
            toleration->set_key(key);
            toleration->set_operator_("Exists");
            toleration->set_tolerationseconds(seconds);
        }
        server_->put(p);
        taint({"a"});
        co_await start(controllers::make_taint_eviction(loop_, client_, *informers_, *events_));
        (void)co_await base::sleep_for(base::Millis(2100));
        const auto second_taint = std::chrono::steady_clock::now();
        taint({"a", "b"});
        (void)co_await base::sleep_for(base::Millis(100));
        taint({"a", "c"});
        auto evicted = [this] { return api::is_deleting(*server_->find<Pod>("default/p")); };
        EXPECT_TRUE(co_await test::eventually(evicted));
        EXPECT_GE(std::chrono::steady_clock::now() - second_taint, std::chrono::seconds(1));
        co_await stop();
    });
}

TEST_F(NodeLifecycleTest, ATolerationOfAUsersTaintEnds) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        auto n = node("n1");
        auto* taint = n->mutable_spec()->add_taints();  // as kubectl taint makes it: without a time
        taint->set_key("broken");
        taint->set_effect("NoExecute");
        server_->put(n);
        auto p = pod("p", "n1");
        auto* toleration = p->mutable_spec()->add_tolerations();
        toleration->set_key("broken");
        toleration->set_operator_("Exists");
        toleration->set_tolerationseconds(1);
        server_->put(p);
        std::vector<std::unique_ptr<api::Controller>> all;
        all.push_back(controllers::make_node_lifecycle(loop_, client_, *informers_, *events_,
                                                       base::Millis(40 * 1000)));
        all.push_back(controllers::make_taint_eviction(loop_, client_, *informers_, *events_));
        co_await start(std::move(all));
        auto evicted = [this] { return api::is_deleting(*server_->find<Pod>("default/p")); };
        EXPECT_TRUE(co_await test::eventually(evicted));
        const auto* why =
            controllers::pod_condition(*server_->find<Pod>("default/p"), "DisruptionTarget");
        EXPECT_TRUE(why != nullptr && why->reason() == "DeletionByTaintManager");
        co_await stop();
    });
}

}  // namespace
