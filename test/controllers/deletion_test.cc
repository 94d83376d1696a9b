// What goes with others: what is in a namespace, and what an owner has.

#include "api/codec/json.h"
#include "api/proto/certificates_v1.pb.h"
#include "api/proto/custom.pb.h"
#include "api/status.h"
#include "base/conditions.h"
#include "controllers/auth/certificates.h"
#include "controllers/auth/service_account.h"
#include "controllers/housekeeping/garbage_collector.h"
#include "controllers/housekeeping/namespace.h"
#include "controllers/housekeeping/resource_quota.h"
#include "api/schema/custom_resource.h"
#include "test/controllers/fixture.h"
#include "test/controllers/plans.h"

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

TEST_F(DeletionTest, ANamespaceThatIsStuckForLongIsAStandingCondition) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        auto held = config("held");
        held->mutable_metadata()->add_finalizers("example.com/hold");
        server_->put(held);
        auto ns = std::make_shared<Namespace>();
        ns->mutable_metadata()->set_name("own");
        ns->mutable_metadata()->mutable_deletiontimestamp()->set_seconds(1'000'000'000);
        ns->mutable_spec()->add_finalizers("kubernetes");
        server_->put(ns);
        std::vector<std::unique_ptr<api::Controller>> all;
        all.push_back(controllers::make_namespace(loop_, client_, *informers_));
        co_await start(std::move(all));
        EXPECT_TRUE(co_await test::eventually([] {
            return std::ranges::any_of(base::standing_conditions(), [](const auto& one) {
                return one.subject == "own" && one.error.ends_with("example.com/hold remains");
            });
        }));
        co_await stop();
    });
}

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

class CustomDeletionTest : public DeletionTest {
  protected:
    using Definition = api::apiextensions::CustomResourceDefinition;

    // Defines parts.example.com and creates the Part own/part, which `owner` owns if it is not
    // null.
    base::Awaitable<void> add_part(api::ObjectPtr owner) {
        server_->put(controllers_test::parse<Namespace>(
            "{metadata: {name: own}, spec: {finalizers: [kubernetes]}}"));
        server_->put(controllers_test::parse<Definition>(
            "{metadata: {name: parts.example.com}, spec: {group: example.com, scope: Namespaced, "
            "names: {plural: parts, kind: Part}, versions: [{name: v1, served: true, storage: "
            "true, schema: {openAPIV3Schema: {type: object}}}]}}"));
        auto served = [this] {
            table_.set(server_->find<Definition>("parts.example.com"));
            return !table_.all().empty();
        };
        EXPECT_TRUE(co_await test::eventually(served));
        parts_ = table_.all().at(0);
        auto part = std::make_shared<coxswain::api::CustomObject>();
        *part->mutable_metadata() = config("part", owner)->metadata();
        const api::ObjectPtr plain = std::move(part);
        for (int i = 0; i < 1000; ++i) {
            const auto created = co_await client_->create(*parts_, plain);
            if (created) break;
            (void)co_await base::sleep_for(base::Millis(5));
        }
        EXPECT_NE(find_part(), nullptr);
    }
    api::ObjectPtr find_part() const { return server_->find(*parts_, "own/part"); }
    // Requests for parts fail while `broken_` names their verb.
    void break_parts(std::set<std::string_view> verbs) {
        broken_ = std::move(verbs);
        server_->reactor = [this](const test::Call& call) -> std::optional<base::Error> {
            if (call.resource != "parts" || !broken_.contains(call.verb)) return std::nullopt;
            return api::internal("the conversion webhook is down");
        };
    }
    base::Awaitable<void> delete_map(std::string name, std::string policy) {
        api::DeleteOptions options;
        options.propagation_policy = std::move(policy);
        EXPECT_TRUE(co_await client_->remove<ConfigMap>("own", std::move(name), options));
    }

    api::CustomResources table_;
    const api::ResourceInfo* parts_ = nullptr;
    std::set<std::string_view> broken_;
};

TEST_F(CustomDeletionTest, OrphanDeletionWaitsForAResourceThatHasNotSynced) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await add_part(server_->put(config("owner")));
        co_await delete_map("owner", "Orphan");
        break_parts({"list"});
        co_await start(controllers::make_garbage_collector(loop_, client_, *informers_, *events_));
        auto explained = [this] {
            return std::ranges::any_of(server_->all<api::core::Event>(), [](const auto& event) {
                return event->reason() == "DependentsUnknown";
            });
        };
        EXPECT_TRUE(co_await test::eventually(explained));
        EXPECT_NE(map("owner"), nullptr);
        broken_.clear();
        EXPECT_TRUE(co_await test::eventually([this] { return map("owner") == nullptr; }));
        EXPECT_TRUE(find_part() != nullptr && api::meta_of(*find_part()).ownerreferences().empty());
        co_await stop();
    });
}

TEST_F(CustomDeletionTest, ForegroundDeletionEndsAfterTheCrdHasChanged) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await add_part(server_->put(config("owner")));
        co_await start(controllers::make_garbage_collector(loop_, client_, *informers_, *events_));
        EXPECT_TRUE(
            co_await test::eventually([this] { return server_->count("watch", "parts") == 1; }));
        auto changed = api::copy(*server_->find<Definition>("parts.example.com"));
        changed->mutable_spec()->mutable_names()->add_shortnames("pt");
        server_->put(changed);
        EXPECT_TRUE(
            co_await test::eventually([this] { return server_->count("watch", "parts") > 1; }));
        co_await delete_map("owner", "Foreground");
        EXPECT_TRUE(co_await test::eventually([this] { return map("owner") == nullptr; }));
        EXPECT_EQ(find_part(), nullptr);
        co_await stop();
    });
}

TEST_F(CustomDeletionTest, AnOwnerWhoseResourceIsNotServedIsNotGone) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await add_part(nullptr);
        auto child = config("child");
        auto* owner = child->mutable_metadata()->add_ownerreferences();
        owner->set_apiversion("example.com/v1");
        owner->set_kind("Part");
        owner->set_name("part");
        owner->set_uid(api::meta_of(*find_part()).uid());
        server_->put(child);
        server_->reactor = [](const test::Call& call) -> std::optional<base::Error> {
            if (call.resource == "parts") return api::no_such_path();
            return std::nullopt;
        };
        co_await start(controllers::make_garbage_collector(loop_, client_, *informers_, *events_));
        EXPECT_TRUE(
            co_await test::eventually([this] { return server_->count("get", "parts") > 2; }));
        EXPECT_NE(map("child"), nullptr);
        co_await stop();
    });
}

TEST_F(CustomDeletionTest, AFailingResourceIsNamedAndDoesNotKeepTheRestOfANamespace) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await add_part(nullptr);
        server_->put(config("other"));
        break_parts({"list", "deletecollection"});
        co_await start(controllers::make_namespace(loop_, client_, *informers_));
        EXPECT_TRUE(co_await client_->remove<Namespace>("", "own"));
        auto explained = [this] {
            return std::ranges::any_of(
                server_->find<Namespace>("own")->status().conditions(), [](const auto& c) {
                    return c.reason() == "ContentDeletionFailed" &&
                           c.message().ends_with("the conversion webhook is down");
                });
        };
        EXPECT_TRUE(co_await test::eventually(explained));
        EXPECT_EQ(map("other"), nullptr);
        broken_.clear();
        EXPECT_TRUE(co_await test::eventually(
            [this] { return server_->find<Namespace>("own") == nullptr; }));
        EXPECT_EQ(find_part(), nullptr);
        co_await stop();
    });
}

TEST_F(CustomDeletionTest, ANamespaceWaitsForACrdThatTheInformerLacks) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        bool is_cut_off = true;
        server_->reactor = [&](const test::Call& call) -> std::optional<base::Error> {
            if (!is_cut_off || call.resource != "customresourcedefinitions" || call.verb != "watch")
                return std::nullopt;
            return api::internal("the watch is down");
        };
        co_await start(controllers::make_namespace(loop_, client_, *informers_));
        co_await add_part(nullptr);
        EXPECT_TRUE(co_await client_->remove<Namespace>("", "own"));
        const auto is_gone = [this] { return server_->find<Namespace>("own") == nullptr; };
        const auto has_tried = [&] {
            return is_gone() || server_->find<Namespace>("own")->status().conditions_size() > 0;
        };
        EXPECT_TRUE(co_await test::eventually(has_tried));
        is_cut_off = false;
        EXPECT_TRUE(co_await test::eventually(is_gone));
        EXPECT_EQ(find_part(), nullptr);
        server_->reactor = nullptr;
        co_await stop();
    });
}

TEST_F(CustomDeletionTest, ADeletedCustomObjectFreesItsQuotaPromptly) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        using api::core::ResourceQuota;
        co_await add_part(nullptr);
        server_->put(controllers_test::parse<ResourceQuota>(
            "{metadata: {name: q, namespace: own}, spec: {hard: {count/parts.example.com: '1'}}}"));
        co_await start(controllers::make_resource_quota(loop_, client_, *informers_));
        auto used = [this] {
            const auto& all = server_->find<ResourceQuota>("own/q")->status().used();
            return all.empty() ? -1 : api::Quantity::from(all.begin()->second).value();
        };
        EXPECT_TRUE(co_await test::eventually(
            [&] { return used() == 1 && server_->count("watch", "parts") == 1; }));
        server_->erase(*parts_, "own/part");
        // Well before the periodic recount.
        EXPECT_TRUE(co_await test::eventually([&] { return used() == 0; }, base::Millis(20'000)));
        co_await stop();
    });
}

TEST_F(DeletionTest, ACsrThatCannotBeSignedIsRemovedAfterADay) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        using Csr = api::certificates::CertificateSigningRequest;
        server_->put(controllers_test::parse<Csr>(
            "{metadata: {name: old, creationTimestamp: '2020-01-01T00:00:00Z'}, spec: {signerName: "
            "kubernetes.io/kube-apiserver-client}, status: {conditions: [{type: Approved, status: "
            "'True'}]}}"));
        server_->reactor = [](const test::Call& call) -> std::optional<base::Error> {
            if (call.verb == "update") return base::unavailable("rejected");
            return std::nullopt;
        };
        const controllers::SignCertificate sign = [](const auto&) { return std::string(); };
        co_await start(controllers::make_certificates(loop_, client_, *informers_, sign));
        EXPECT_TRUE(co_await test::eventually([this] { return server_->all<Csr>().empty(); }));
        co_await stop();
    });
}

}  // namespace
