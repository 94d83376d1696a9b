// What the controllers' caches leave out is never lost. The other tests of this directory run
// on the same partial objects.

#include "controllers/cache_options.h"

#include "controllers/nodes/node_lifecycle.h"
#include "controllers/nodes/pod_gc.h"
#include "test/controllers/fixture.h"

namespace {

using api::core::Node;
using api::core::Pod;

using CacheOptionsTest = test::Cluster;

TEST_F(CacheOptionsTest, CachedCopiesThatLackFieldsCannotBeWrittenBack) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        auto secret = std::make_shared<api::core::Secret>();
        secret->mutable_metadata()->set_namespace_("default");
        secret->mutable_metadata()->set_name("s");
        (*secret->mutable_data())["password"] = "kept";
        server_->put(secret);
        server_->put(node("n1"));
        auto& secrets = informers_->of<api::core::Secret>();
        auto& nodes = informers_->of<Node>();
        std::vector<std::unique_ptr<api::Controller>> none;
        co_await start(std::move(none));
        const auto cached = secrets.get_as<api::core::Secret>("default/s");
        EXPECT_TRUE(cached->data().empty());
        EXPECT_FALSE(co_await client_->update<api::core::Secret>(api::copy(*cached)));
        EXPECT_FALSE(co_await client_->update_status<Node>(api::copy(*nodes.get_as<Node>("n1"))));
        EXPECT_EQ(server_->count("update", "secrets") + server_->count("update", "nodes"), 0);
        co_await stop();
    });
}

TEST_F(CacheOptionsTest, MarkingALostNodeAndItsPodsKeepsTheFieldsThatAreNotCached) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        auto lost = node("n1");
        lost->mutable_status()->add_images()->add_names("registry.example/app:1");
        server_->put(lost);
        auto pod = test::pod("p", "n1");
        pod->mutable_spec()->mutable_containers(0)->add_args("--kept");
        set_ready(*pod);
        co_await start(controllers::make_node_lifecycle(loop_, client_, *informers_, *events_,
                                                        base::Millis(50)));
        EXPECT_TRUE(co_await test::eventually([this] {
            return !controllers::is_ready(*server_->find<Pod>("default/p")) &&
                   !server_->find<Node>("n1")->spec().taints().empty();
        }));
        EXPECT_EQ(informers_->of<Node>().get_as<Node>("n1")->status().images_size(), 0);
        EXPECT_EQ(server_->find<Node>("n1")->status().images_size(), 1);
        EXPECT_EQ(server_->find<Pod>("default/p")->spec().containers(0).args_size(), 1);
        co_await stop();
    });
}

TEST_F(CacheOptionsTest, FailingTheOrphanedPodOfADeletedNodeKeepsItsContainerStatuses) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        auto pod = test::pod("p", "deleted");
        pod->mutable_metadata()->add_finalizers("example.com/hold");
        auto* container = pod->mutable_status()->add_containerstatuses();
        container->set_name("c");
        container->set_containerid("containerd://kept");
        set_ready(*pod);
        co_await start(controllers::make_pod_gc(loop_, client_, *informers_, base::Millis(10)));
        const auto stored = [this] { return server_->find<Pod>("default/p")->status(); };
        EXPECT_TRUE(co_await test::eventually([&] { return stored().phase() == "Failed"; }));
        const auto cached = informers_->of<Pod>().get_as<Pod>("default/p");
        EXPECT_EQ(cached->status().containerstatuses(0).containerid(), "");
        EXPECT_EQ(stored().containerstatuses(0).containerid(), "containerd://kept");
        EXPECT_EQ(stored().conditions_size(), 2);  // Ready and DisruptionTarget
        co_await stop();
    });
}

}  // namespace
