// All controllers under their manager.

#include "controllers/manager.h"

#include "test/controllers/fixture.h"

namespace {

using api::apps::ReplicaSet;

class ManagerTest : public test::Cluster {};

TEST_F(ManagerTest, OneOfTwoManagersRunsTheControllersAndTheOtherTakesOver) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        controllers::ManagerOptions options;
        options.lease = base::Millis(1000);
        options.renew_deadline = base::Millis(500);
        options.retry = base::Millis(50);
        options.identity = "a";
        controllers::Manager a(loop_, client_, options);
        options.identity = "b";
        controllers::Manager b(loop_, client_, options);
        a.start();
        EXPECT_TRUE(co_await test::eventually([&a] { return a.leading(); }));
        b.start();
        run_kubelet();
        (void)co_await client_->create<ReplicaSet>(replica_set("web", 3));
        EXPECT_TRUE(co_await test::eventually([this] { return pods("web").size() == 3; }));
        EXPECT_FALSE(b.leading());
        co_await a.stop();
        EXPECT_TRUE(co_await test::eventually([&b] { return b.leading(); }));
        EXPECT_EQ(b.leader(), "b");
        // Deleted in the background, with all its pods.
        (void)co_await client_->remove<ReplicaSet>("default", "web");
        EXPECT_TRUE(co_await test::eventually([this] { return pods("web").empty(); }));
        co_await b.stop();
        co_await stop();
    });
}

TEST_F(ManagerTest, AResourceThatCannotBeListedStopsOnlyTheControllersThatNeedIt) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        using api::core::ResourceQuota;
        auto quota = std::make_shared<ResourceQuota>();
        quota->mutable_metadata()->set_namespace_("default");
        quota->mutable_metadata()->set_name("q");
        for (const char* name : {"count/jobs.batch", "count/replicasets.apps"}) {
            (*quota->mutable_spec()->mutable_hard())[name].set_string("9");
            (*quota->mutable_status()->mutable_used())[name].set_string("5");
        }
        server_->put(quota);
        server_->put(replica_set("web", 3));
        // The owner of this pod may be among the Jobs that cannot be read.
        auto of_job = test::pod("of-job");
        of_job->mutable_metadata()->clear_labels();
        auto* owner = of_job->mutable_metadata()->add_ownerreferences();
        owner->set_apiversion("batch/v1");
        owner->set_kind("Job");
        owner->set_name("unreadable");
        owner->set_uid("1");
        server_->put(of_job);
        server_->reactor = [](const test::Call& call) -> std::optional<base::Error> {
            if (call.resource != "jobs") return std::nullopt;
            return base::Error(base::Code::kInternal, "a Job cannot be decoded");
        };
        controllers::ManagerOptions options;
        options.identity = "a";
        options.cache_sync_grace = base::Millis(50);
        controllers::Manager manager(loop_, client_, options);
        manager.start();
        run_kubelet();
        const auto used = [this](const char* name) {
            return server_->find<ResourceQuota>("default/q")->status().used().at(name).string();
        };
        const auto counted = [&] {
            return pods("web").size() == 3 && used("count/replicasets.apps") == "1";
        };
        EXPECT_TRUE(co_await test::eventually(counted));
        EXPECT_EQ(used("count/jobs.batch"), "5");
        (void)co_await client_->remove<ReplicaSet>("default", "web");
        const auto collected = [this] {
            return pods("web").empty() && server_->count("get", "jobs") > 0;
        };
        EXPECT_TRUE(co_await test::eventually(collected));
        EXPECT_NE(server_->find<api::core::Pod>("default/of-job"), nullptr);
        co_await manager.stop();
        co_await stop();
    });
}

}  // namespace
