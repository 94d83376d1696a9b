#include "controllers/pod_util.h"
#include "controllers/workloads/replicaset.h"

#include "api/proto/core_v1_replicationcontroller.pb.h"
#include "apiserver/server.h"
#include "base/virtual_time.h"
#include "controllers/workloads/pods_to_delete.h"
#include "test/apiserver/live_store.h"
#include "test/controllers/fixture.h"

namespace {

using api::apps::ReplicaSet;
using api::core::Pod;

class ReplicaSetTest : public test::Cluster {
  protected:
    base::Awaitable<void> begin() {
        std::vector<std::unique_ptr<api::Controller>> all;
        all.push_back(controllers::make_replicaset(loop_, client_, *informers_, *events_));
        all.push_back(
            controllers::make_replicationcontroller(loop_, client_, *informers_, *events_));
        co_await start(std::move(all));
    }
    base::Awaitable<void> has_pods(std::size_t n) {
        EXPECT_TRUE(co_await test::eventually([this, n] { return pods("web").size() == n; }))
            << pods("web").size();
    }
    api::Ptr<ReplicaSet> web() const { return server_->find<ReplicaSet>("default/web"); }
};

TEST_F(ReplicaSetTest, MakesPodsAndReportsThem) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await begin();
        run_kubelet();
        (void)co_await client_->create<ReplicaSet>(replica_set("web", 7));
        co_await has_pods(7);
        auto reported = [this] {
            const auto& s = web()->status();
            return s.replicas() == 7 && s.readyreplicas() == 7 && s.availablereplicas() == 7 &&
                   s.fullylabeledreplicas() == 7 && s.observedgeneration() == 1;
        };
        EXPECT_TRUE(co_await test::eventually(reported));
        // Exactly so many: the write barrier kept it from creating twice.
        EXPECT_EQ(server_->count("create", "pods"), 7);
        const auto pod = pods("web")[0];
        EXPECT_TRUE(api::is_controlled_by(*pod, web()->metadata().uid()));
        EXPECT_EQ(pod->metadata().name().substr(0, 4), "web-");
        co_await stop();
    });
}

TEST_F(ReplicaSetTest, ScalesDownAndReplacesLostPods) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await begin();
        run_kubelet();
        (void)co_await client_->create<ReplicaSet>(replica_set("web", 4));
        co_await has_pods(4);
        auto lost = pods("web")[0];
        server_->erase(api::resource_of<Pod>(), api::key_of(*lost));
        EXPECT_TRUE(
            co_await test::eventually([this] { return server_->count("create", "pods") == 5; }));
        co_await has_pods(4);
        auto smaller = api::copy(*web());
        smaller->mutable_spec()->set_replicas(1);
        smaller->mutable_metadata()->set_generation(2);
        server_->put(smaller);
        co_await has_pods(1);
        EXPECT_EQ(server_->count("delete", "pods"), 3);
        EXPECT_TRUE(co_await test::eventually([this] { return web()->status().replicas() == 1; }));
        co_await stop();
    });
}

TEST_F(ReplicaSetTest, CountsThePodsThatAreStillEnding) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await begin();
        (void)co_await client_->create<ReplicaSet>(replica_set("web", 1));
        co_await has_pods(1);
        auto bound = api::copy(*pods("web")[0]);
        bound->mutable_spec()->set_nodename("n1");
        server_->put(bound);
        (void)co_await client_->remove<Pod>("default", bound->metadata().name());
        auto counted = [this] {
            const auto& s = web()->status();
            return s.replicas() == 1 && s.terminatingreplicas() == 1;
        };
        EXPECT_TRUE(co_await test::eventually(counted));
        co_await has_pods(1);
        co_await stop();
    });
}

TEST_F(ReplicaSetTest, AdoptsWhatMatchesAndReleasesWhatDoesNot) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        auto stray = std::make_shared<Pod>();
        stray->mutable_metadata()->set_namespace_("default");
        stray->mutable_metadata()->set_name("stray");
        (*stray->mutable_metadata()->mutable_labels())["app"] = "web";
        stray->mutable_status()->set_phase("Running");
        server_->put(stray);
        co_await begin();
        (void)co_await client_->create<ReplicaSet>(replica_set("web", 2));
        co_await has_pods(2);
        auto adopted = [this] {
            return api::is_controlled_by(*server_->find<Pod>("default/stray"),
                                         web()->metadata().uid());
        };
        EXPECT_TRUE(co_await test::eventually(adopted));
        auto relabeled = api::copy(*server_->find<Pod>("default/stray"));
        (*relabeled->mutable_metadata()->mutable_labels())["app"] = "other";
        server_->put(relabeled);
        auto released = [this] {
            return server_->find<Pod>("default/stray")->metadata().ownerreferences().empty();
        };
        EXPECT_TRUE(co_await test::eventually(released));
        co_await has_pods(2);
        co_await stop();
    });
}

TEST_F(ReplicaSetTest, AdoptsAPodThatNamesItAsAPlainOwner) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        const auto set = api::as<ReplicaSet>(server_->put(replica_set("web", 1)));
        const auto stray = controllers::pod_from_template(set->spec().template_(), *set);
        stray->mutable_metadata()->set_name("stray");
        stray->mutable_metadata()->mutable_ownerreferences(0)->clear_controller();
        server_->put(stray);
        co_await begin();
        auto adopted = [this] {
            return api::controller_of(*server_->find<Pod>("default/stray")) != nullptr;
        };
        EXPECT_TRUE(co_await test::eventually(adopted));
        EXPECT_EQ(server_->find<Pod>("default/stray")->metadata().ownerreferences_size(), 1);
        co_await stop();
    });
}

TEST_F(ReplicaSetTest, SlowStartTriesFewWhenCreatingFails) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await begin();
        int refused = 0;
        server_->reactor = [&refused](const test::Call& a) -> std::optional<base::Error> {
            if (a.verb != "create" || a.resource != "pods") return std::nullopt;
            ++refused;
            return base::Error(base::Code::kPermissionDenied, "exceeded quota");
        };
        (void)co_await client_->create<ReplicaSet>(replica_set("web", 400));
        auto failed = [this] {
            const auto rs = web();
            return rs->status().conditions_size() == 1 &&
                   rs->status().conditions(0).reason() == "FailedCreate";
        };
        EXPECT_TRUE(co_await test::eventually(failed));
        EXPECT_LT(refused, 20);
        server_->reactor = nullptr;
        co_await has_pods(400);
        EXPECT_TRUE(
            co_await test::eventually([this] { return web()->status().conditions().empty(); }));
        co_await stop();
    });
}

// In virtual time, because batching depends on how fast the changes come.
TEST_F(ReplicaSetTest, ManyChangesOfItsPodsCostFewLooksAtAllOfThem) {
    constexpr int kPods = 400;
    base::VirtualTime time(1);
    apiserver::ApiServerOptions options;
    options.insecure = true;
    options.disabled_admission = {"ServiceAccount"};
    const auto store = std::make_shared<test::LiveStore>();
    bool is_done = false;
    const auto body = [&]() -> base::Awaitable<void> {
        apiserver::ApiServer server(time.loop(), store, options);
        EXPECT_TRUE(server.start());
        EXPECT_TRUE(co_await test::eventually([&] { return server.ready(); }));
        const auto client = server.make_client(apiserver::User::internal("test"));
        api::Informers informers(time.loop(), client, test::small_caches);
        api::EventRecorder events(time.loop(), client, {});
        const auto controller =
            controllers::make_replicaset(time.loop(), client, informers, events);
        int writes = 0, ready = 0;
        informers.of<ReplicaSet>().on_change([&](const auto&, const api::ObjectPtr& now) {
            ready = api::as<ReplicaSet>(*now).status().readyreplicas();
            writes += ready > 0 ? 1 : 0;
        });
        informers.start();
        (void)co_await informers.wait_synced();
        controller->start();
        (void)co_await client->create<ReplicaSet>(replica_set("web", kPods));
        (void)co_await base::sleep_for(base::Millis(100));
        const auto& resource = api::resource_of<Pod>();
        const auto all = co_await client->list(resource, "default", api::ListOptions());
        for (const auto& pod : all->items) {
            EXPECT_TRUE(co_await client->patch(
                resource, "default", api::meta_of(*pod).name(), api::PatchType::kMerge,
                R"({"status":{"conditions":[{"type":"Ready","status":"True"}]}})", "status"));
            (void)co_await base::sleep_for(base::Millis(1));
        }
        (void)co_await base::sleep_for(base::Millis(5000));
        EXPECT_EQ(ready, kPods);
        // Each look that finds a new number writes it.
        EXPECT_LT(writes, kPods / 4);
        co_await controller->stop();
        co_await informers.stop();
        co_await server.stop(base::Millis(0));
    };
    boost::asio::co_spawn(time.loop().context(), body(),
                          [&](const std::exception_ptr& failure) { is_done = !failure; });
    EXPECT_TRUE(time.run_until([&] { return is_done; }, std::chrono::minutes(1)));
}

TEST_F(ReplicaSetTest, ProgressIsWrittenInBatchesAndWithoutConflictsButNeverLeftOut) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        constexpr int kPods = 30;
        co_await begin();
        (void)co_await client_->create<ReplicaSet>(replica_set("web", kPods));
        co_await has_pods(kPods);
        // The controller's cache keeps the ReplicaSet as it is, so a second write would conflict.
        server_->hold(&api::resource_of<ReplicaSet>());
        const int before = server_->count("update", "replicasets");
        const auto began = std::chrono::steady_clock::now();
        const auto all = pods("web");
        for (std::size_t i = 1; i < all.size(); ++i) {
            set_ready(*all[i]);
            (void)co_await base::sleep_for(base::Millis(5));
        }
        EXPECT_LE(server_->count("update", "replicasets") - before, 1);
        server_->hold(nullptr);
        EXPECT_TRUE(co_await test::eventually(
            [this] { return web()->status().readyreplicas() == kPods - 1; }));
        const auto periods =
            (std::chrono::steady_clock::now() - began) / controllers::time_between_progress(kPods);
        EXPECT_LE(server_->count("update", "replicasets") - before, periods + 2);
        co_await stop();
    });
}

TEST_F(ReplicaSetTest, AReplicationControllerDoesTheSame) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        using api::core::ReplicationController;
        co_await begin();
        run_kubelet();
        auto rc = std::make_shared<ReplicationController>();
        rc->mutable_metadata()->set_namespace_("default");
        rc->mutable_metadata()->set_name("web");
        rc->mutable_spec()->set_replicas(3);
        (*rc->mutable_spec()->mutable_selector())["app"] = "web";
        *rc->mutable_spec()->mutable_template_() = pod_template("web");
        (void)co_await client_->create<ReplicationController>(rc);
        auto reported = [this] {
            return server_->find<ReplicationController>("default/web")
                       ->status()
                       .availablereplicas() == 3;
        };
        EXPECT_TRUE(co_await test::eventually(reported));
        EXPECT_EQ(api::controller_of(*pods("web")[0])->kind(), "ReplicationController");
        co_await stop();
    });
}

controllers::RankedPod ranked(std::string name, std::string node, bool is_ready, int age_seconds,
                              int neighbours = 0) {
    auto pod = std::make_shared<Pod>();
    const auto now = api::wall_now();
    pod->mutable_metadata()->set_name(std::move(name));
    *pod->mutable_metadata()->mutable_creationtimestamp() =
        api::to_time(now - std::chrono::seconds(age_seconds));
    pod->mutable_spec()->set_nodename(std::move(node));
    pod->mutable_status()->set_phase("Running");
    auto* condition = pod->mutable_status()->add_conditions();
    condition->set_type("Ready");
    condition->set_status(is_ready ? "True" : "False");
    *condition->mutable_lasttransitiontime() = pod->metadata().creationtimestamp();
    return {pod, neighbours};
}

TEST(PodsToDelete, TakesThoseThatMatterLeast) {
    auto cheap = ranked("cheap", "n1", true, 5000);
    auto priced = api::copy(*cheap.pod);
    (*priced->mutable_metadata()
          ->mutable_annotations())["controller.kubernetes.io/pod-deletion-cost"] = "-5";
    cheap.pod = priced;
    auto pending = ranked("pending", "n1", false, 5000);
    auto waiting = api::copy(*pending.pod);
    waiting->mutable_status()->set_phase("Pending");
    pending.pod = waiting;
    const auto order = controllers::pods_to_delete(
        {ranked("old", "n1", true, 5000), ranked("crowded", "n2", true, 5000, 3),
         ranked("young", "n1", true, 5), ranked("unready", "n1", false, 5000), cheap, pending,
         ranked("unbound", "", false, 5000)},
        7, api::wall_now());
    std::vector<std::string> names;
    for (const auto& pod : order)
        names.push_back(pod->metadata().name());
    EXPECT_EQ(names, (std::vector<std::string>{"unbound", "pending", "unready", "cheap", "crowded",
                                               "young", "old"}));
}

TEST_F(ReplicaSetTest, APodBecomesAvailableAsSoonAsMinReadySecondsHavePassed) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        auto rs = replica_set("web", 1);
        rs->mutable_spec()->set_minreadyseconds(3600);
        server_->put(rs);
        auto pod = test::pod("a", "n1");
        auto* ready = pod->mutable_status()->add_conditions();
        ready->set_type("Ready");
        ready->set_status("True");
        *ready->mutable_lasttransitiontime() =
            api::to_time(api::wall_now() - std::chrono::seconds(3598));
        server_->put(pod);
        co_await start(controllers::make_replicaset(loop_, client_, *informers_, *events_));
        const auto available = [this] {
            return server_->find<ReplicaSet>("default/web")->status().availablereplicas() == 1;
        };
        EXPECT_TRUE(co_await test::eventually(available));
        co_await stop();
    });
}

TEST(PodsToDelete, SidecarRestartsBreakATie) {
    auto steady = test::pod("steady", "n1");
    steady->mutable_metadata()->set_uid("1");
    auto crashing = test::pod("crashing", "n1");
    crashing->mutable_metadata()->set_uid("2");
    auto* sidecar = crashing->mutable_spec()->add_initcontainers();
    sidecar->set_name("proxy");
    sidecar->set_restartpolicy("Always");
    auto* status = crashing->mutable_status()->add_initcontainerstatuses();
    status->set_name("proxy");
    status->set_restartcount(4);
    const auto order =
        controllers::pods_to_delete({{steady, 0}, {crashing, 0}}, 1, api::wall_now());
    EXPECT_EQ(order.at(0)->metadata().name(), "crashing");
}

}  // namespace
