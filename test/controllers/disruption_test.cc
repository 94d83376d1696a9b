// The status of disruption budgets, and the index that finds their pods.

#include "controllers/workloads/disruption.h"

#include "api/quantity.h"
#include "controllers/selector_index.h"
#include "controllers/workloads/replicaset.h"
#include "test/controllers/fixture.h"

namespace {

using api::core::Pod;
using api::policy::PodDisruptionBudget;
const auto kNow = std::chrono::system_clock::time_point(std::chrono::hours(1000));

std::shared_ptr<PodDisruptionBudget> budget(const std::string& app = "web") {
    auto out = std::make_shared<PodDisruptionBudget>();
    out->mutable_metadata()->set_namespace_("default");
    out->mutable_metadata()->set_name("b");
    out->mutable_metadata()->set_generation(1);
    (*out->mutable_spec()->mutable_selector()->mutable_matchlabels())["app"] = app;
    return out;
}

std::shared_ptr<Pod> pod(const std::string& name, bool ready = true,
                         const std::string& app = "web") {
    auto out = std::make_shared<Pod>();
    out->mutable_metadata()->set_namespace_("default");
    out->mutable_metadata()->set_name(name);
    (*out->mutable_metadata()->mutable_labels())["app"] = app;
    out->mutable_status()->set_phase("Running");
    auto* condition = out->mutable_status()->add_conditions();
    condition->set_type("Ready");
    condition->set_status(ready ? "True" : "False");
    return out;
}

// "expected desired healthy allowed"
std::string numbers(const api::policy::PodDisruptionBudgetStatus& s) {
    return fmt::format("{} {} {} {}", s.expectedpods(), s.desiredhealthy(), s.currenthealthy(),
                       s.disruptionsallowed());
}

std::string status(const PodDisruptionBudget& b, const std::vector<api::Ptr<Pod>>& pods,
                   int scale) {
    const auto out = controllers::disruption_status(b, pods, scale, kNow);
    return out ? numbers(out->status) : out.error().message;
}

TEST(DisruptionStatus, CountsByNumberAndByShare) {
    const std::vector<api::Ptr<Pod>> pods{pod("a"), pod("b"), pod("c", false)};
    auto b = budget();
    *b->mutable_spec()->mutable_minavailable() = api::int_or_string(1);
    EXPECT_FALSE(controllers::needs_scale(*b));
    EXPECT_EQ(status(*b, pods, 0), "3 1 2 1");
    *b->mutable_spec()->mutable_minavailable() = api::int_or_string("50%");
    EXPECT_TRUE(controllers::needs_scale(*b));
    EXPECT_EQ(status(*b, pods, 5), "5 3 2 0");
    b->mutable_spec()->clear_minavailable();
    *b->mutable_spec()->mutable_maxunavailable() = api::int_or_string(2);
    EXPECT_EQ(status(*b, pods, 3), "3 1 2 1");
    *b->mutable_spec()->mutable_maxunavailable() = api::int_or_string("30%");
    EXPECT_EQ(status(*b, pods, 3), "3 2 2 0");
    EXPECT_EQ(status(*b, {}, 0), "0 0 0 0");
}

TEST(DisruptionStatus, APodWhoseEvictionWasAllowedIsNotHealthyForTwoMinutes) {
    auto b = budget();
    *b->mutable_spec()->mutable_minavailable() = api::int_or_string(1);
    auto& gone = *b->mutable_status()->mutable_disruptedpods();
    gone["a"] = api::to_time(kNow - std::chrono::seconds(30));
    gone["b"] = api::to_time(kNow - std::chrono::minutes(3));
    gone["not there"] = api::to_time(kNow);
    const auto out = controllers::disruption_status(*b, {pod("a"), pod("b"), pod("c")}, 0, kNow);
    ASSERT_TRUE(out);
    EXPECT_EQ(numbers(out->status), "3 1 2 1");
    EXPECT_EQ(out->status.disruptedpods().size(), 1U);
    EXPECT_EQ(out->again, kNow + std::chrono::seconds(90));
    ASSERT_EQ(out->not_deleted.size(), 1U);
    EXPECT_EQ(out->not_deleted[0]->metadata().name(), "b");
}

class DisruptionTest : public test::Cluster {
  protected:
    base::Awaitable<void> begin() {
        std::vector<std::unique_ptr<api::Controller>> all;
        all.push_back(controllers::make_replicaset(loop_, client_, *informers_, *events_));
        all.push_back(controllers::make_disruption(loop_, client_, *informers_, *events_));
        co_await start(std::move(all));
        run_kubelet();
    }
    bool says(const std::string& wanted) const {
        const auto& s = server_->find<PodDisruptionBudget>("default/b")->status();
        return numbers(s) == wanted;
    }
    std::string reason() const {
        const auto& s = server_->find<PodDisruptionBudget>("default/b")->status();
        return s.conditions_size() == 1 ? s.conditions(0).status() + s.conditions(0).reason() : "";
    }
};

TEST_F(DisruptionTest, ItDoesNotConflictWithItsOwnWrite) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        auto b = budget("web");
        *b->mutable_spec()->mutable_minavailable() = api::int_or_string(1);
        server_->put(b);
        server_->put(replica_set("web", 3));
        co_await begin();
        EXPECT_TRUE(co_await test::eventually([this] { return says("3 1 3 2"); }));
        server_->hold(&api::resource_of<PodDisruptionBudget>());
        const int before = server_->count("update", "poddisruptionbudgets");
        auto more = api::copy(*server_->find<api::apps::ReplicaSet>("default/web"));
        more->mutable_spec()->set_replicas(9);
        server_->put(more);
        EXPECT_TRUE(co_await test::eventually([this] {
            return server_->find<api::apps::ReplicaSet>("default/web")->status().readyreplicas() == 9;
        }));
        EXPECT_LE(server_->count("update", "poddisruptionbudgets") - before, 1);
        server_->hold(nullptr);
        EXPECT_TRUE(co_await test::eventually([this] { return says("9 1 9 8"); }));
        co_await stop();
    });
}

TEST_F(DisruptionTest, TheStatusFollowsPodsAndTheirOwners) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        auto b = budget("web");
        *b->mutable_spec()->mutable_maxunavailable() = api::int_or_string(1);
        server_->put(b);
        server_->put(replica_set("web", 3));
        co_await begin();
        EXPECT_TRUE(co_await test::eventually([this] { return says("3 2 3 1"); }));
        EXPECT_EQ(reason(), "TrueSufficientPods");
        auto fewer = api::copy(*server_->find<api::apps::ReplicaSet>("default/web"));
        fewer->mutable_spec()->set_replicas(1);
        server_->put(fewer);
        EXPECT_TRUE(co_await test::eventually([this] { return says("1 0 1 1"); }));
        // A pod of nobody does not count.
        server_->put(pod("alone", false));
        auto owned = pod("strange", true);
        auto* owner = owned->mutable_metadata()->add_ownerreferences();
        owner->set_apiversion("batch/v1");
        owner->set_kind("Job");
        owner->set_name("j");
        owner->set_uid("j");
        owner->set_controller(true);
        server_->put(owned);
        EXPECT_TRUE(co_await test::eventually([this] { return reason() == "FalseSyncFailed"; }));
        const auto& s = server_->find<PodDisruptionBudget>("default/b")->status();
        EXPECT_EQ(s.conditions(0).message(), "jobs.batch does not implement the scale subresource");
        co_await stop();
    });
}

TEST_F(DisruptionTest, MembersFollowSelectorsAndLabels) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        api::Informer& pods = informers_->of<Pod>();
        controllers::Members members(pods);
        std::set<std::string> told;
        pods.on_change(
            [&](const auto& before, const auto& now) { told = members.on_change(before, now); });
        server_->put(pod("a"));
        server_->put(pod("b", true, "other"));
        std::vector<std::unique_ptr<api::Controller>> none;
        co_await start(std::move(none));
        EXPECT_TRUE(co_await test::eventually([&] { return pods.size() == 2; }));
        api::Labels web;
        web["app"] = "web";
        members.set("default/web", api::LabelSelector::from_set(web));
        members.set("default/all", api::LabelSelector());
        members.set("elsewhere/all", api::LabelSelector());
        EXPECT_EQ(members.of("default/web").size(), 1U);
        EXPECT_EQ(members.of("default/all").size(), 2U);
        EXPECT_TRUE(members.of("elsewhere/all").empty());

        members.set("default/some", api::LabelSelector::parse("app in (web,other,none)").value());
        EXPECT_EQ(members.of("default/some"), members.of("default/all"));
        members.set("default/some", api::LabelSelector::parse("app notin (web)").value());
        EXPECT_EQ(members.of("default/some").size(), 1U);
        members.erase("default/some");
        EXPECT_EQ(members.cost_of("default/web"), 1U);

        server_->put(pod("b"));
        EXPECT_TRUE(
            co_await test::eventually([&] { return members.of("default/web").size() == 2; }));
        EXPECT_EQ(told, (std::set<std::string>{"default/all", "default/web"}));
        server_->put(pod("a", true, "other"));
        EXPECT_TRUE(
            co_await test::eventually([&] { return members.of("default/web").size() == 1; }));
        EXPECT_EQ(told.size(), 2U);  // whose it was is told, too
        server_->erase(api::resource_of<Pod>(), "default/b");
        EXPECT_TRUE(co_await test::eventually([&] { return members.of("default/web").empty(); }));
        members.erase("default/all");
        EXPECT_TRUE(members.of("default/all").empty());
        co_await stop();
    });
}

TEST_F(DisruptionTest, AReplicaSetWhoseDeploymentIsMissingCountsWithItsOwnScale) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        auto b = budget("web");
        *b->mutable_spec()->mutable_maxunavailable() = api::int_or_string(1);
        server_->put(b);
        auto rs = replica_set("web", 3);
        auto* owner = rs->mutable_metadata()->add_ownerreferences();
        owner->set_apiversion("extensions/v1beta1");
        owner->set_kind("Deployment");
        owner->set_name("web");
        owner->set_uid("deleted");
        owner->set_controller(true);
        server_->put(rs);
        co_await begin();
        EXPECT_TRUE(co_await test::eventually([this] { return says("3 2 3 1"); }));
        co_await stop();
    });
}

}  // namespace
