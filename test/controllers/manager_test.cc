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

}  // namespace
