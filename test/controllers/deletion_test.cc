// What goes with others: what is in a namespace, and what an owner has.

#include "api/status.h"
#include "controllers/garbage_collector.h"
#include "controllers/namespace.h"
#include "controllers/service_account.h"
#include "test/controllers/fixture.h"

namespace {

using api::core::ConfigMap;
using api::core::Namespace;
using api::core::Pod;
using test::pod;

class DeletionTest : public test::Cluster {
  protected:
    std::shared_ptr<ConfigMap> config(const std::string& name,
                                      const api::ObjectPtr& owner = nullptr,
                                      bool blocks = true) const {
        auto out = std::make_shared<ConfigMap>();
        out->mutable_metadata()->set_namespace_("own");
        out->mutable_metadata()->set_name(name);
        if (owner != nullptr) {
            auto ref = api::controller_ref(*owner);
            ref.set_blockownerdeletion(blocks);
            *out->mutable_metadata()->add_ownerreferences() = ref;
        }
        return out;
    }
    api::ObjectPtr map(const std::string& name) const {
        return server_->find<ConfigMap>("own/" + name);
    }
};

TEST_F(DeletionTest, ADeletedNamespaceIsEmptiedThenGoes) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        std::vector<std::unique_ptr<api::Controller>> all;
        all.push_back(controllers::make_namespace(loop_, client_, *informers_));
        all.push_back(controllers::make_service_account(loop_, client_, *informers_));
        co_await start(std::move(all));
        auto ns = std::make_shared<Namespace>();
        ns->mutable_metadata()->set_name("own");
        (void)co_await client_->create<Namespace>(ns);
        auto account = [this] {
            return server_->find<api::core::ServiceAccount>("own/default") != nullptr;
        };
        EXPECT_TRUE(co_await test::eventually(account));
        auto held = config("held");
        held->mutable_metadata()->add_finalizers("example.com/hold");
        server_->put(held);
        server_->put(config("free"));
        auto ending = pod("ending");
        ending->mutable_metadata()->set_namespace_("own");
        auto plain = api::copy(*ending);
        plain->mutable_metadata()->set_name("p");
        server_->put(plain);
        ending->mutable_metadata()->add_finalizers("example.com/hold");
        server_->put(ending);
        (void)co_await client_->remove<Namespace>("", "own");
        auto waits = [this] {
            const auto now = server_->find<Namespace>("own");
            for (const auto& c : now->status().conditions())
                if (c.message() == "Some resources are remaining: pods. has 1 resource instances")
                    return true;
            return false;
        };
        EXPECT_TRUE(co_await test::eventually(waits));
        EXPECT_NE(map("free"), nullptr);
        server_->erase(api::resource_of<Pod>(), "own/ending");
        auto says = [this] {
            const auto now = server_->find<Namespace>("own");
            for (const auto& c : now->status().conditions())
                if (c.message() ==
                    "Some content in the namespace has finalizers remaining: example.com/hold in 1 "
                    "resource instances")
                    return map("free") == nullptr;
            return false;
        };
        EXPECT_TRUE(co_await test::eventually(says));
        EXPECT_TRUE(pods().empty());
        auto released = api::copy(*server_->find<ConfigMap>("own/held"));
        released->mutable_metadata()->clear_finalizers();
        (void)co_await client_->update<ConfigMap>(released);
        auto gone = [this] { return server_->find<Namespace>("own") == nullptr; };
        EXPECT_TRUE(co_await test::eventually(gone));
        EXPECT_FALSE(account());
        co_await stop();
    });
}

TEST_F(DeletionTest, WhatHasNoOwnerLeftIsCollected) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        const auto owner = server_->put(config("owner"));
        const auto child = server_->put(config("child", owner));
        server_->put(config("grandchild", child));
        server_->put(config("other"));
        auto ghost = config("ghost");
        auto* ref = ghost->mutable_metadata()->add_ownerreferences();
        ref->set_apiversion("v1");
        ref->set_kind("ConfigMap");
        ref->set_name("never-was");
        ref->set_uid("none");
        server_->put(ghost);
        co_await start(controllers::make_garbage_collector(loop_, client_, *informers_, *events_));
        EXPECT_TRUE(co_await test::eventually([this] { return map("ghost") == nullptr; }));
        EXPECT_NE(map("child"), nullptr);
        (void)co_await client_->remove<ConfigMap>("own", "owner");
        EXPECT_TRUE(co_await test::eventually([this] { return map("grandchild") == nullptr; }));
        EXPECT_EQ(map("child"), nullptr);
        EXPECT_NE(map("other"), nullptr);
        co_await stop();
    });
}

TEST_F(DeletionTest, ForegroundDeletionWaitsForDependentsAndOrphansKeepThem) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        const auto owner = server_->put(config("owner"));
        auto child = config("child", owner);
        child->mutable_metadata()->add_finalizers("example.com/hold");
        server_->put(child);
        const auto other = server_->put(config("other"));
        server_->put(config("orphan", other));
        co_await start(controllers::make_garbage_collector(loop_, client_, *informers_, *events_));
        api::DeleteOptions foreground;
        foreground.propagation_policy = "Foreground";
        (void)co_await client_->remove<ConfigMap>("own", "owner", foreground);
        auto marked = [this] { return api::is_deleting(*map("child")); };
        EXPECT_TRUE(co_await test::eventually(marked));
        EXPECT_NE(map("owner"), nullptr);
        auto released = api::copy(*server_->find<ConfigMap>("own/child"));
        released->mutable_metadata()->clear_finalizers();
        (void)co_await client_->update<ConfigMap>(released);
        EXPECT_TRUE(co_await test::eventually([this] { return map("owner") == nullptr; }));
        api::DeleteOptions orphan;
        orphan.propagation_policy = "Orphan";
        (void)co_await client_->remove<ConfigMap>("own", "other", orphan);
        EXPECT_TRUE(co_await test::eventually([this] { return map("other") == nullptr; }));
        (void)co_await base::sleep_for(base::Millis(30));
        EXPECT_NE(map("orphan"), nullptr);
        EXPECT_TRUE(api::meta_of(*map("orphan")).ownerreferences().empty());
        co_await stop();
    });
}

TEST_F(DeletionTest, OwnersInACircleAreAllDeleted) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        const auto a = server_->put(config("a"));
        const auto b = server_->put(config("b", a));
        const auto c = server_->put(config("c", b));
        server_->put(config("a", c));
        co_await start(controllers::make_garbage_collector(loop_, client_, *informers_, *events_));
        api::DeleteOptions foreground;
        foreground.propagation_policy = "Foreground";
        (void)co_await client_->remove<ConfigMap>("own", "a", foreground);
        auto gone = [this] { return server_->all<ConfigMap>().empty(); };
        EXPECT_TRUE(co_await test::eventually(gone));
        co_await stop();
    });
}

}  // namespace
