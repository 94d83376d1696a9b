#include "controllers/workloads/deployment.h"

#include "api/conditions.h"
#include "api/quantity.h"
#include "api/status.h"
#include "controllers/workloads/deployment_status.h"
#include "controllers/workloads/replicaset.h"
#include "test/controllers/fixture.h"

namespace {

using api::apps::Deployment;
using api::apps::ReplicaSet;

class DeploymentTest : public test::Cluster {
  protected:
    base::Awaitable<void> begin() {
        std::vector<std::unique_ptr<api::Controller>> all;
        all.push_back(controllers::make_replicaset(loop_, client_, *informers_, *events_));
        all.push_back(controllers::make_deployment(loop_, client_, *informers_, *events_));
        co_await start(std::move(all));
        run_kubelet();
    }
    api::Ptr<Deployment> web() const { return server_->find<Deployment>("default/web"); }
    bool done() const {
        const auto d = web();
        const auto* progress = api::find_condition(d->status().conditions(), "Progressing");
        return controllers::is_complete(*d, d->status()) && progress != nullptr &&
               progress->reason() == "NewReplicaSetAvailable";
    }
    base::Awaitable<void> complete() {
        EXPECT_TRUE(co_await test::eventually([this] { return done(); }))
            << web()->ShortDebugString();
    }
    base::Awaitable<void> set_image(std::string image) {
        while (true) {
            auto next = api::copy(*web());
            *next->mutable_spec()->mutable_template_() = pod_template("web", image);
            auto written = co_await client_->update<Deployment>(next);
            if (written) co_return;
        }
    }
    bool all_run(const std::string& image) const {
        const auto all = pods("web");
        return std::all_of(all.begin(), all.end(), [&](const auto& pod) {
            return pod->spec().containers(0).image() == image;
        });
    }
};

TEST(RolloutTest, AReplicaSetFromBeforeADefaultIsStillTheNewOne) {
    Deployment d;
    auto* pod = d.mutable_spec()->mutable_template_()->mutable_spec();
    pod->set_serviceaccountname("a");
    const auto stored = std::make_shared<ReplicaSet>();
    *stored->mutable_spec()->mutable_template_() = d.spec().template_();
    pod->set_serviceaccount("a");
    // Go writes zero values.
    stored->mutable_spec()->mutable_template_()->mutable_spec()->set_hostnetwork(false);
    EXPECT_EQ(controllers::find_new(d, {stored}), stored);
}

TEST_F(DeploymentTest, MakesAReplicaSetAndSaysHowItGoes) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await begin();
        (void)co_await client_->create<Deployment>(deployment("web", 3));
        co_await complete();
        const auto sets = server_->all<ReplicaSet>();
        EXPECT_EQ(sets.size(), 1U);
        const auto hash = std::string(api::label(*sets[0], "pod-template-hash"));
        EXPECT_EQ(sets[0]->metadata().name(), "web-" + hash);
        EXPECT_EQ(sets[0]->spec().selector().matchlabels().at("pod-template-hash"), hash);
        EXPECT_EQ(api::label(*pods("web")[0], "pod-template-hash"), hash);
        EXPECT_EQ(api::annotation(*web(), controllers::kRevision), "1");
        const auto* available = api::find_condition(web()->status().conditions(), "Available");
        EXPECT_EQ(available->status(), "True");
        EXPECT_EQ(web()->status().readyreplicas(), 3);
        EXPECT_EQ(web()->status().updatedreplicas(), 3);
        EXPECT_EQ(web()->status().unavailablereplicas(), 0);
        co_await stop();
    });
}

TEST_F(DeploymentTest, RollsKeepingEnoughAvailableAndUndoesByTheOldTemplate) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await begin();
        (void)co_await client_->create<Deployment>(deployment("web", 8));
        co_await complete();
        std::size_t most = 0;
        std::size_t fewest = 100;
        server_->reactor = [&](const test::Call& a) -> std::optional<base::Error> {
            if (a.resource != "pods") return std::nullopt;
            std::size_t ready = 0;
            for (const auto& pod : pods("web"))
                ready += controllers::is_ready(*pod) ? 1 : 0;
            most = std::max(most, pods("web").size());
            fewest = std::min(fewest, ready);
            return std::nullopt;
        };
        co_await set_image("v2");
        EXPECT_TRUE(co_await test::eventually(
            [this] { return api::annotation(*web(), controllers::kRevision) == "2"; }));
        co_await complete();
        EXPECT_TRUE(all_run("v2"));
        EXPECT_LE(most, 10U);   // 8 + 25 %
        EXPECT_GE(fewest, 6U);  // 8 - 25 %
        server_->reactor = nullptr;
        co_await set_image("v1");
        EXPECT_TRUE(co_await test::eventually(
            [this] { return api::annotation(*web(), controllers::kRevision) == "3"; }));
        co_await complete();
        EXPECT_TRUE(all_run("v1"));
        const auto sets = server_->all<ReplicaSet>();
        EXPECT_EQ(sets.size(), 2U);
        std::set<std::string> revisions;
        for (const auto& rs : sets)
            revisions.insert(std::string(api::annotation(*rs, controllers::kRevision)));
        EXPECT_EQ(revisions, (std::set<std::string>{"2", "3"}));
        co_await stop();
    });
}

// Its own ReplicaSets are not in its cache yet when the template changes again.
TEST_F(DeploymentTest, KeepsTheSurgeWhileItsCacheIsBehind) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await begin();
        (void)co_await client_->create<Deployment>(deployment("web", 8));
        co_await complete();
        int most = 0;
        server_->reactor = [&](const test::Call&) -> std::optional<base::Error> {
            int sum = 0;
            for (const auto& rs : server_->all<ReplicaSet>())
                sum += rs->spec().replicas();
            most = std::max(most, sum);
            return std::nullopt;
        };
        for (const char* image : {"v2", "v3", "v4"}) {
            server_->hold(&api::resource_of<ReplicaSet>());
            co_await set_image(image);
            (void)co_await base::sleep_for(base::Millis(100));
            co_await set_image(image + std::string("-again"));
            (void)co_await base::sleep_for(base::Millis(100));
            server_->hold(nullptr);
        }
        EXPECT_TRUE(co_await test::eventually([this] { return done() && all_run("v4-again"); }));
        EXPECT_LE(most, 10);  // 8 + 25 %
        co_await stop();
    });
}

TEST_F(DeploymentTest, RecreateEndsAllOldPodsFirst) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await begin();
        auto d = deployment("web", 3);
        d->mutable_spec()->mutable_strategy()->set_type("Recreate");
        (void)co_await client_->create<Deployment>(d);
        co_await complete();
        bool mixed = false;
        server_->reactor = [&](const test::Call& a) -> std::optional<base::Error> {
            if (a.verb == "create" && a.resource == "pods")
                for (const auto& pod : pods("web"))
                    mixed = mixed || pod->spec().containers(0).image() == "v1";
            return std::nullopt;
        };
        co_await set_image("v2");
        EXPECT_TRUE(
            co_await test::eventually([this] { return pods("web").size() == 3 && all_run("v2"); }));
        co_await complete();
        EXPECT_FALSE(mixed);
        co_await stop();
    });
}

TEST_F(DeploymentTest, RecreateGoesOnWhenTheLastOldPodEndsOrIsReleased) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        // No ReplicaSet's status changes: only the pod can tell.
        std::vector<std::unique_ptr<api::Controller>> alone;
        alone.push_back(controllers::make_deployment(loop_, client_, *informers_, *events_));
        co_await start(std::move(alone));
        auto d = deployment("web", 1);
        d->mutable_spec()->mutable_strategy()->set_type("Recreate");
        (void)co_await client_->create<Deployment>(d);
        std::size_t sets = 1;
        auto has_sets = [&] { return server_->all<ReplicaSet>().size() == sets; };
        EXPECT_TRUE(co_await test::eventually(has_sets));
        const auto first = server_->all<ReplicaSet>().at(0);
        for (const std::string how : {"ends", "released"}) {
            auto pod = std::make_shared<api::core::Pod>();
            pod->mutable_metadata()->set_namespace_("default");
            pod->mutable_metadata()->set_name(how);
            *pod->mutable_metadata()->add_ownerreferences() = api::controller_ref(*first);
            server_->put(pod);
            (void)co_await base::sleep_for(base::Millis(50));
            co_await set_image(how);
            (void)co_await base::sleep_for(base::Millis(200));
            EXPECT_TRUE(has_sets()) << how;
            auto next = api::copy(*server_->find<api::core::Pod>("default/" + how));
            if (how == "ends")
                next->mutable_status()->set_phase("Failed");
            else
                next->mutable_metadata()->clear_ownerreferences();
            server_->put(next);
            ++sets;
            EXPECT_TRUE(co_await test::eventually(has_sets)) << how;
        }
        co_await stop();
    });
}

TEST_F(DeploymentTest, RecreateGoesOnWhenItIsScaledWithTwoReplicaSets) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await begin();
        auto d = deployment("web", 3);
        d->mutable_spec()->mutable_strategy()->set_type("Recreate");
        (void)co_await client_->create<Deployment>(d);
        co_await complete();
        // Left over from a rolling update; and at that moment the size changes.
        auto old = replica_set("web-old", 2);
        *old->mutable_spec()->mutable_template_() = pod_template("web", "v0");
        (*old->mutable_metadata()->mutable_labels())["app"] = "web";
        (*old->mutable_metadata()->mutable_annotations())[controllers::kDesiredReplicas] = "3";
        *old->mutable_metadata()->add_ownerreferences() = api::controller_ref(*web());
        server_->put(old);
        auto larger = api::copy(*web());
        larger->mutable_spec()->set_replicas(5);
        larger->mutable_metadata()->set_generation(2);
        server_->put(larger);
        auto shrunk = [this] {
            return server_->find<ReplicaSet>("default/web-old")->spec().replicas() == 0;
        };
        EXPECT_TRUE(co_await test::eventually(shrunk));
        co_await complete();
        co_await stop();
    });
}

TEST_F(DeploymentTest, ScalesAndPausesAndKeepsOnlySoManyOldReplicaSets) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await begin();
        auto d = deployment("web", 2);
        d->mutable_spec()->set_revisionhistorylimit(1);
        (void)co_await client_->create<Deployment>(d);
        co_await complete();
        for (const char* image : {"v2", "v3", "v4"}) {
            co_await set_image(image);
            EXPECT_TRUE(co_await test::eventually(
                [this, image] { return pods("web").size() == 2 && all_run(image); }));
            co_await complete();
        }
        EXPECT_TRUE(
            co_await test::eventually([this] { return server_->all<ReplicaSet>().size() == 2; }));
        auto bigger = api::copy(*web());
        bigger->mutable_spec()->set_replicas(5);
        (void)co_await client_->update<Deployment>(bigger);
        EXPECT_TRUE(co_await test::eventually([this] { return pods("web").size() == 5; }));
        co_await complete();
        auto paused = api::copy(*web());
        paused->mutable_spec()->set_paused(true);
        *paused->mutable_spec()->mutable_template_() = pod_template("web", "v5");
        (void)co_await client_->update<Deployment>(paused);
        auto said = [this] {
            const auto* c = api::find_condition(web()->status().conditions(), "Progressing");
            return c != nullptr && c->reason() == "DeploymentPaused";
        };
        EXPECT_TRUE(co_await test::eventually(said));
        EXPECT_TRUE(all_run("v4"));
        co_await stop();
    });
}

TEST_F(DeploymentTest, SaysWhenTheDeadlineHasPassed) {
    auto d = deployment("web", 2);
    d->mutable_metadata()->set_generation(1);
    auto rs = replica_set("web-1", 2);
    rs->mutable_status()->set_replicas(2);
    const auto now = api::wall_now();
    *d->mutable_status() = controllers::deployment_status(*d, {rs}, rs, now);
    EXPECT_EQ(api::find_condition(d->status().conditions(), "Progressing")->reason(),
              "ReplicaSetUpdated");
    EXPECT_EQ(api::find_condition(d->status().conditions(), "Available")->status(), "False");
    const auto late = now + std::chrono::seconds(601);
    *d->mutable_status() = controllers::deployment_status(*d, {rs}, rs, late);
    const auto* progress = api::find_condition(d->status().conditions(), "Progressing");
    EXPECT_EQ(progress->reason(), "ProgressDeadlineExceeded");
    EXPECT_EQ(progress->status(), "False");
    EXPECT_EQ(progress->message(), "ReplicaSet \"web-1\" has timed out progressing.");
}

TEST_F(DeploymentTest, ADeadlineIsThatOfOneRolloutAndRunsAnewAfterAPause) {
    auto d = deployment("web", 2);
    auto stuck = replica_set("web-1", 2);
    stuck->mutable_status()->set_replicas(2);
    const auto now = api::wall_now();
    const auto see = [&](const api::Ptr<ReplicaSet>& fresh, std::chrono::seconds when) {
        *d->mutable_status() = controllers::deployment_status(*d, {stuck}, fresh, now + when);
        return api::find_condition(d->status().conditions(), "Progressing")->reason();
    };
    using std::chrono::seconds;
    EXPECT_EQ(see(stuck, seconds(0)), "ReplicaSetUpdated");
    d->mutable_spec()->set_paused(true);
    EXPECT_EQ(see(stuck, seconds(500)), "DeploymentPaused");
    EXPECT_EQ(see(stuck, seconds(5000)), "DeploymentPaused");
    d->mutable_spec()->set_paused(false);
    EXPECT_EQ(see(stuck, seconds(6000)), "DeploymentResumed");
    EXPECT_EQ(see(stuck, seconds(6500)), "DeploymentResumed");
    EXPECT_EQ(see(stuck, seconds(6601)), "ProgressDeadlineExceeded");
    EXPECT_EQ(see(stuck, seconds(6700)), "ProgressDeadlineExceeded");
    // Another template: kubectl rollout status would give up at once if it still said so.
    EXPECT_EQ(see(replica_set("web-2", 0), seconds(6800)), "NewReplicaSetCreated");
}

TEST_F(DeploymentTest, ReleasesAReplicaSetWhoseLabelsNoLongerMatch) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await begin();
        (void)co_await client_->create<Deployment>(deployment("web", 2));
        co_await complete();
        const auto old = server_->all<ReplicaSet>()[0];
        auto next = api::copy(*old);
        (*next->mutable_metadata()->mutable_labels())["app"] = "kept-aside";
        server_->put(next);
        auto released = [&] {
            const auto now = server_->find<ReplicaSet>(api::key_of(*old));
            return api::controller_of(*now) == nullptr && server_->all<ReplicaSet>().size() == 2 &&
                   pods("web").size() == 4;
        };
        EXPECT_TRUE(co_await test::eventually(released));
        co_await stop();
    });
}

TEST_F(DeploymentTest, WhilePausedTheLastTemplateGrowsFromNothing) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await begin();
        (void)co_await client_->create<Deployment>(deployment("web", 0));
        auto made = [this] { return server_->all<ReplicaSet>().size() == 1; };
        EXPECT_TRUE(co_await test::eventually(made));
        co_await complete();
        auto next = api::copy(*web());
        next->mutable_spec()->set_paused(true);
        next->mutable_spec()->set_replicas(2);
        *next->mutable_spec()->mutable_template_() = pod_template("web", "v2");
        (void)co_await client_->update<Deployment>(next);
        EXPECT_TRUE(co_await test::eventually([this] { return pods("web").size() == 2; }));
        EXPECT_TRUE(all_run("v1"));
        co_await stop();
    });
}

TEST_F(DeploymentTest, ARejectedReplicaSetShowsInTheProgressingCondition) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        bool rejects = true;
        server_->reactor = [&](const test::Call& call) -> std::optional<base::Error> {
            if (!rejects || call.verb != "create" || call.resource != "replicasets")
                return std::nullopt;
            return api::forbidden("replicasets.apps", call.name, "exceeded quota");
        };
        co_await begin();
        server_->put(deployment("web", 1));
        auto shown = [this] {
            const auto* progress = api::find_condition(web()->status().conditions(), "Progressing");
            return progress != nullptr && progress->status() == "False" &&
                   progress->reason() == "ReplicaSetCreateError";
        };
        EXPECT_TRUE(co_await test::eventually(shown));
        rejects = false;
        co_await complete();
        co_await stop();
    });
}

TEST_F(DeploymentTest, TheLongestNameAndTheLargestSurgeStillGetPods) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await begin();
        auto d = deployment("web", 2);
        d->mutable_metadata()->set_name(std::string(253, 'a'));
        *d->mutable_spec()->mutable_strategy()->mutable_rollingupdate()->mutable_maxsurge() =
            api::int_or_string(INT32_MAX);
        server_->put(d);
        EXPECT_TRUE(co_await test::eventually([this] { return pods("web").size() == 2; }));
        co_await stop();
    });
}

TEST_F(DeploymentTest, DoesNotCountOnPodsThatAreAboutToGo) {
    auto old = replica_set("web-1", 6);
    old->mutable_status()->set_availablereplicas(8);
    auto fresh = replica_set("web-2", 4);
    fresh->mutable_status()->set_availablereplicas(1);
    const auto steps =
        controllers::scale_down_old(*deployment("web", 8), {old, fresh}, {old}, fresh);
    ASSERT_EQ(steps.size(), 1U);
    EXPECT_EQ(steps[0].replicas, 5);  // with the new one, 8 - 25 %
}

TEST_F(DeploymentTest, SpreadsANewSizeOverAllActiveReplicaSets) {
    auto d = deployment("web", 20);
    auto small = replica_set("web-1", 2);
    auto large = replica_set("web-2", 8);
    for (auto& rs : {small, large})
        (*rs->mutable_metadata()->mutable_annotations())[controllers::kMaxReplicas] = "13";
    const auto steps = controllers::scale_in_proportion(*d, {small, large});
    int total = 0;
    for (const auto& step : steps)
        total += step.replicas;
    EXPECT_EQ(total, 25);  // 20 + 25 %
    EXPECT_EQ(steps.size(), 2U);
    EXPECT_EQ(steps[0].set->metadata().name(), "web-2");
    EXPECT_GT(steps[0].replicas, steps[1].replicas);
}

TEST_F(DeploymentTest, ScalingDuringARolloutGivesTheNewReplicaSetItsShare) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        auto d = deployment("web", 20);
        d->mutable_spec()->set_paused(true);
        server_->put(d);
        const auto add = [this](const std::string& image, int replicas) {
            auto rs = replica_set("web", replicas);
            *rs->mutable_spec()->mutable_template_() = pod_template("web", image);
            auto* m = rs->mutable_metadata();
            m->set_name("web-" + image);
            *m->mutable_labels() = rs->spec().template_().metadata().labels();
            *m->add_ownerreferences() = api::controller_ref(*web());
            (*m->mutable_annotations())[controllers::kDesiredReplicas] = "10";
            (*m->mutable_annotations())[controllers::kMaxReplicas] = "13";
            server_->put(rs);
        };
        add("v0", 8);
        add("v1", 5);
        co_await begin();
        const auto size = [this](const std::string& image) {
            return server_->find<ReplicaSet>("default/web-" + image)->spec().replicas();
        };
        const auto scaled = [&] { return size("v0") + size("v1") == 25; };
        EXPECT_TRUE(co_await test::eventually(scaled));
        EXPECT_EQ(size("v1"), 10);
        co_await stop();
    });
}

TEST_F(DeploymentTest, WhilePausedTheCurrentReplicaSetFollowsAnnotations) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await begin();
        (void)co_await client_->create<Deployment>(deployment("web", 1));
        co_await complete();
        auto next = api::copy(*web());
        next->mutable_spec()->set_paused(true);
        next->mutable_spec()->set_minreadyseconds(7);
        (*next->mutable_metadata()->mutable_annotations())["team"] = "a";
        server_->put(next);
        const auto copied = [this] {
            const auto rs = server_->all<ReplicaSet>().at(0);
            return api::annotation(*rs, "team") == "a" && rs->spec().minreadyseconds() == 7;
        };
        EXPECT_TRUE(co_await test::eventually(copied));
        co_await stop();
    });
}

}  // namespace
