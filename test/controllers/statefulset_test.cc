// StatefulSets: what is decided, by tables, and their controller against the real API.

#include "controllers/workloads/statefulset.h"

#include <sstream>

#include "controllers/workloads/revisions.h"
#include "controllers/workloads/stateful_plan.h"
#include "test/controllers/fixture.h"
#include "test/controllers/live_cluster.h"
#include "test/controllers/plans.h"

namespace {

using api::apps::StatefulSet;
using api::core::PersistentVolumeClaim;
using api::core::Pod;
using controllers_test::kNow;
using controllers_test::parse;
using controllers_test::pod_of;

// Words "ordinal:state", each a pod: old or new, then ready, broken, pending, failed or ending.
controllers::Pods pods_of(const std::string& text) {
    controllers::Pods out;
    std::istringstream words(text);
    for (std::string word; words >> word;) {
        const bool is_new = word.find("new") != word.npos;
        auto pod = pod_of(word, "s-" + word.substr(0, word.find(':')), is_new ? "s-2" : "s-1");
        out.push_back(pod);
    }
    return out;
}

std::string step_of(const std::string& spec, const std::string& pods) {
    const controllers::StatefulView view{
        parse<StatefulSet>("{metadata: {name: s}, spec: {" + spec + "}}"), pods_of(pods), "s-1",
        "s-2", kNow};
    const auto step = next_step(view);
    std::string out;
    for (const auto& pod : step.create)
        out += "+" + std::to_string(pod.ordinal) + (pod.revision == "s-2" ? "new " : "old ");
    for (const auto& pod : step.remove)
        out += "-" + pod->metadata().name().substr(2) + " ";
    if (step.blocks_rollout != nullptr)
        out += "blocked by " + step.blocks_rollout->metadata().name();
    if (step.again)
        out += "again in " +
               std::to_string(
                   std::chrono::duration_cast<std::chrono::seconds>(*step.again - kNow).count());
    return out;
}

TEST(StatefulPlan, GoesOnePodAtATimeOrAllAtOnce) {
    const std::string at_once = ", podManagementPolicy: Parallel";
    struct Case {
        std::string spec;
        const char* pods;
        const char* step;
    };
    const Case cases[] = {
        // Up.
        {"replicas: 3", "", "+0new "},
        {"replicas: 3", "0:new-ready", "+1new "},
        {"replicas: 3", "0:new-pending", ""},
        {"replicas: 3", "0:new-ready 1:new-ending", ""},
        {"replicas: 3", "0:new-failed 1:new-ready", "-0 "},
        {"replicas: 3", "0:new-ready 2:new-ready x:new-ready", "+1new "},
        {"replicas: 3, minReadySeconds: 40", "0:new-ready", "again in 11"},
        {"replicas: 2, ordinals: {start: 5}", "5:new-ready", "+6new "},
        {"replicas: 3" + at_once, "1:new", "+0new +2new "},
        // Down, the highest first.
        {"replicas: 1", "0:new-ready 1:new-ready 2:new-ready", "-2 "},
        {"replicas: 1", "0:new-ready 1:new-ready 2:new-ending", ""},
        {"replicas: 1", "0:new 1:new-ready 2:new-ready", ""},
        {"replicas: 1", "0:new-ready 1:new-ready 2:new", "-2 "},
        {"replicas: 1", "0:new-ready 1:new 2:new", ""},
        {"replicas: 1" + at_once, "0:new 1:new 2:new-ready", "-2 -1 "},
        {"replicas: 2, ordinals: {start: 1}", "0:new-ready 1:new-ready 2:new-ready", "-0 "},
        // Update, from the highest.
        {"replicas: 3", "0:old-ready 1:old-ready 2:old-ready", "-2 "},
        {"replicas: 3", "0:old-ready 1:old-ready 2:new-ready", "-1 "},
        {"replicas: 3", "0:old-ready 1:old-ready 2:new", ""},
        {"replicas: 4", "0:old-ready 1:old-ready", "+2new "},
        {"replicas: 3, updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 2}}",
         "0:old-ready 1:old-ready 2:new-ready", ""},
        {"replicas: 3, updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 2}}",
         "0:old-ready", "+1old "},
        {"replicas: 3, updateStrategy: {type: RollingUpdate, rollingUpdate: {maxUnavailable: 2}}",
         "0:old-ready 1:old-ready 2:old-ready", "-2 -1 "},
        {"replicas: 3, updateStrategy: {type: OnDelete}", "0:old-ready 1:old-ready 2:old-ready",
         ""},
        {"replicas: 3", "0:new-ready 1:new-ready 2:old", "blocked by s-2"},
        {"replicas: 3, updateStrategy: {type: OnDelete}", "0:old", ""},
        {"replicas: 3, ordinals: {start: 2147483646}" + at_once, "", "+2147483646new "},
        {"replicas: 3" + at_once, "0:old-ready 1:old-ready 2:old", "-2 "},
        {"replicas: 4" + at_once, "0:old 1:old-ready 2:old-ready 3:old", "-3 -0 "},
    };
    for (const auto& c : cases)
        EXPECT_EQ(step_of(c.spec, c.pods), c.step) << c.spec << " | " << c.pods;
}

TEST(StatefulPlan, BillionsOfReplicasCostOneBatch) {
    const std::string step = step_of("replicas: 2147483647, podManagementPolicy: Parallel", "");
    EXPECT_EQ(std::count(step.begin(), step.end(), '+'), 500);
}

TEST(StatefulPlan, AnOnDeleteUpdateCompletesWhenAllPodsAreReplaced) {
    const controllers::StatefulView view{
        parse<StatefulSet>(
            "{metadata: {name: s}, spec: {replicas: 2, updateStrategy: {type: OnDelete}}}"),
        pods_of("0:new-ready 1:new-ready"), "s-1", "s-2", kNow};
    api::apps::StatefulSetStatus status;
    status.set_updaterevision("s-2");
    set_stateful_counts(view, &status);
    complete_update(view, &status);
    EXPECT_EQ(status.currentrevision(), "s-2");
    EXPECT_EQ(status.currentreplicas(), 2);
}

TEST(StatefulPlan, APodHasAGenerateNameAndItsPvcsFirst) {
    StatefulSet set;
    set.mutable_metadata()->set_name("db");
    set.mutable_spec()->add_volumeclaimtemplates()->mutable_metadata()->set_name("data");
    set.mutable_spec()->mutable_template_()->mutable_spec()->add_volumes()->set_name("config");
    const auto pod = controllers::stateful_pod(set, 0, set.spec().template_(), "any");
    EXPECT_EQ(pod->metadata().generatename(), "db-");
    EXPECT_EQ(pod->spec().volumes(0).name(), "data");
    EXPECT_EQ(pod->spec().volumes(1).name(), "config");
}

TEST(StatefulPlan, ClaimsGoWithWhatThePolicySays) {
    struct Case {
        const char* policy;
        int ordinal;
        const char* owner;
    };
    const Case cases[] = {
        {"", 0, ""},
        {"", 5, ""},
        {"whenDeleted: Delete", 0, "StatefulSet"},
        {"whenDeleted: Delete", 5, "StatefulSet"},
        {"whenScaled: Delete", 0, ""},
        {"whenScaled: Delete", 5, "Pod"},
        {"whenScaled: Delete, whenDeleted: Delete", 0, "StatefulSet"},
        {"whenScaled: Delete, whenDeleted: Delete", 5, "Pod"},
    };
    for (const auto& c : cases) {
        const auto set = parse<StatefulSet>(
            "{metadata: {name: s, uid: us}, spec: {replicas: 2, "
            "persistentVolumeClaimRetentionPolicy: {" +
            std::string(c.policy) + "}}}");
        Pod pod;
        pod.mutable_metadata()->set_name("s-" + std::to_string(c.ordinal));
        pod.mutable_metadata()->set_uid("up");
        // As another policy left it.
        PersistentVolumeClaim claim;
        *claim.mutable_metadata()->add_ownerreferences() = api::controller_ref(*set);
        const auto next = controllers::with_owner(*set, claim, c.ordinal, &pod);
        const auto& now = next == nullptr ? claim : *next;
        const auto* owner = api::controller_of(now);
        EXPECT_EQ(owner == nullptr ? "" : owner->kind(), c.owner) << c.policy << c.ordinal;
        EXPECT_EQ(controllers::with_owner(*set, now, c.ordinal, &pod), nullptr) << "it settles";
    }
    const auto set = parse<StatefulSet>(
        "{metadata: {name: s, uid: us}, spec: {persistentVolumeClaimRetentionPolicy: "
        "{whenDeleted: Delete}}}");
    const auto taken = parse<PersistentVolumeClaim>(
        "{metadata: {ownerReferences: [{kind: StatefulSet, name: s, uid: other}]}}");
    EXPECT_EQ(controllers::with_owner(*set, *taken, 0, nullptr), nullptr)
        << "it goes with an earlier set";
}

class StatefulSetTest : public test::LiveCluster {
  protected:
    base::Awaitable<void> begin(const std::string& more) {
        std::vector<std::unique_ptr<api::Controller>> all;
        all.push_back(controllers::make_statefulset(loop_, client_, *informers_, *events_));
        co_await start(std::move(all));
        run_pods(make_ready);
        co_await create(
            "{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: s}, spec: {serviceName: "
            "web, selector: {matchLabels: {app: s}}, template: {metadata: {labels: {app: s}}, "
            "spec: {containers: [{name: main, image: v1, volumeMounts: [{name: data, mountPath: "
            "/d}]}]}}, volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: "
            "[ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}]" +
            more + "}}");
    }
    api::Ptr<StatefulSet> s() { return find<StatefulSet>("default/s"); }
    bool has(int replicas, const std::string& image) {
        const auto set = s();
        if (set == nullptr || set->status().availablereplicas() != replicas ||
            set->status().currentrevision() != set->status().updaterevision() ||
            set->status().currentreplicas() != replicas)
            return false;
        int of_image = 0;
        for (const auto& pod : pods("s"))
            if (!api::is_deleting(*pod) && pod->spec().containers(0).image() == image) ++of_image;
        return of_image == replicas && pods("s").size() == static_cast<std::size_t>(replicas);
    }
};

TEST_F(StatefulSetTest, GrowsRollsShrinksAndKeepsItsClaims) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await begin(", replicas: 3");
        EXPECT_TRUE(co_await test::eventually([this] { return has(3, "v1"); }));
        const auto pod = find<Pod>("default/s-1");
        EXPECT_EQ(pod->spec().hostname() + "." + pod->spec().subdomain(), "s-1.web");
        EXPECT_EQ(api::label(*pod, "apps.kubernetes.io/pod-index"), "1");
        EXPECT_EQ(pod->spec().volumes(0).volumesource().persistentvolumeclaim().claimname(),
                  "data-s-1");
        co_await change<StatefulSet>("default/s", [](StatefulSet* set) {
            set->mutable_spec()
                ->mutable_template_()
                ->mutable_spec()
                ->mutable_containers(0)
                ->set_image("v2");
        });
        EXPECT_TRUE(co_await test::eventually([this] { return has(3, "v2"); }));
        co_await change<StatefulSet>(
            "default/s", [](StatefulSet* set) { set->mutable_spec()->set_replicas(1); });
        EXPECT_TRUE(co_await test::eventually([this] { return has(1, "v2"); }));
        EXPECT_EQ(all<PersistentVolumeClaim>().size(), 3u);
        co_await stop();
    });
}

TEST_F(StatefulSetTest, RetainAlsoAppliesToPvcsWhosePodIsGone) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        const auto owned = [this] {
            return std::ranges::count_if(all<PersistentVolumeClaim>(), [](const auto& claim) {
                return !claim->metadata().ownerreferences().empty();
            });
        };
        co_await begin(", replicas: 2, persistentVolumeClaimRetentionPolicy: {whenDeleted: Delete}");
        EXPECT_TRUE(co_await test::eventually([&] { return has(2, "v1") && owned() == 2; }));
        co_await change<StatefulSet>(
            "default/s", [](StatefulSet* set) { set->mutable_spec()->set_replicas(1); });
        EXPECT_TRUE(co_await test::eventually([&] { return has(1, "v1") && owned() == 2; }));
        co_await change<StatefulSet>("default/s", [](StatefulSet* set) {
            set->mutable_spec()->mutable_persistentvolumeclaimretentionpolicy()->set_whendeleted(
                "Retain");
        });
        EXPECT_TRUE(co_await test::eventually([&] { return owned() == 0; }));
        co_await stop();
    });
}

TEST_F(StatefulSetTest, AllAtOnceWhereItMay) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await begin(
            ", replicas: 20, podManagementPolicy: Parallel, persistentVolumeClaimRetentionPolicy: "
            "{whenDeleted: Delete, whenScaled: Delete}");
        EXPECT_TRUE(co_await test::eventually([this] { return has(20, "v1"); }));
        const auto owned = [this](const char* claim, const char* kind) {
            const auto there = find<PersistentVolumeClaim>("default/" + std::string(claim));
            const auto* owner = there == nullptr ? nullptr : api::controller_of(*there);
            return owner != nullptr && owner->kind() == kind;
        };
        EXPECT_TRUE(
            co_await test::eventually([&owned] { return owned("data-s-7", "StatefulSet"); }));
        co_await change<StatefulSet>(
            "default/s", [](StatefulSet* set) { set->mutable_spec()->set_replicas(5); });
        EXPECT_TRUE(co_await test::eventually([this] { return has(5, "v1"); }));
        EXPECT_TRUE(owned("data-s-7", "Pod"));
        EXPECT_TRUE(owned("data-s-4", "StatefulSet"));
        co_await stop();
    });
}

class StoredStatefulSetTest : public test::Cluster {
  protected:
    std::shared_ptr<StatefulSet> stateful_set(int replicas) const {
        return parse<StatefulSet>(
            "{metadata: {name: s, namespace: default}, spec: {replicas: " +
            std::to_string(replicas) +
            ", podManagementPolicy: Parallel, persistentVolumeClaimRetentionPolicy: {whenScaled: "
            "Delete}, selector: {matchLabels: {app: s}}, template: {metadata: {labels: {app: s}}, "
            "spec: {nodeName: n1, containers: [{name: main, image: v1}]}}, volumeClaimTemplates: "
            "[{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: "
            "{storage: 1Gi}}}}]}}");
    }
};

TEST_F(StoredStatefulSetTest, ScalingBackUpSavesThePvcOfATerminatingPod) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        server_->put(stateful_set(1));
        co_await start(controllers::make_statefulset(loop_, client_, *informers_, *events_));
        EXPECT_TRUE(co_await test::eventually([this] { return pods().size() == 1; }));
        server_->put(stateful_set(0));
        EXPECT_TRUE(co_await test::eventually([this] { return pods().empty(); }));
        auto owners = [this] {
            return server_->find<PersistentVolumeClaim>("default/data-s-0")
                ->metadata()
                .ownerreferences_size();
        };
        EXPECT_EQ(owners(), 1);
        server_->put(stateful_set(1));
        EXPECT_TRUE(co_await test::eventually([&] { return owners() == 0; }));
        co_await stop();
    });
}

TEST_F(StoredStatefulSetTest, APodInAnotherNamespaceIsNotItsReplica) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        const auto set = api::as<StatefulSet>(server_->put(stateful_set(1)));
        auto impostor = controllers::stateful_pod(*set, 0, set->spec().template_(), "any");
        impostor->mutable_metadata()->set_namespace_("tenant");
        server_->put(impostor);
        co_await start(controllers::make_statefulset(loop_, client_, *informers_, *events_));
        auto made = [this] { return server_->find<Pod>("default/s-0") != nullptr; };
        EXPECT_TRUE(co_await test::eventually(made));
        co_await stop();
    });
}

}  // namespace
