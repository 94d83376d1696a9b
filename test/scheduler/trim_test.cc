#include "scheduler/trim.h"

#include <gtest/gtest.h>

#include <boost/json.hpp>

#include "api/codec/json.h"
#include "api/patch/patch.h"
#include "api/util.h"

namespace {

api::core::Pod resized_pod() {
    api::core::Pod pod;
    EXPECT_TRUE(api::from_json(R"({
        "metadata": {"name": "a", "namespace": "b", "labels": {"app": "web"}},
        "spec": {
            "priority": 7,
            "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}},
                        {"name": "config", "configMap": {"name": "config"}},
                        {"name": "disk", "iscsi": {"iqn": "disk"}}],
            "containers": [{"name": "main", "image": "web", "env": [{"name": "A"}],
                            "ports": [{"hostPort": 80}], "resources": {"requests": {"cpu": "1"}}}]},
        "status": {
            "phase": "Failed",
            "conditions": [{"type": "DisruptionTarget", "status": "True",
                            "reason": "PreemptionByScheduler"}],
            "startTime": "2026-01-01T00:00:00Z",
            "containerStatuses": [{"name": "main", "image": "web",
                                   "allocatedResources": {"cpu": "2"},
                                   "resources": {"requests": {"memory": "1Gi"}}}]}})",
                               &pod));
    return pod;
}

std::shared_ptr<const api::FieldFilter> pod_filter(scheduler::TrimOptions options = {}) {
    return scheduler::informer_options(options, api::resource_of<api::core::Pod>()).filter;
}

TEST(Trim, TheInformerRemovesNothingOfAnAssignedPodThatIsRead) {
    auto pod = resized_pod();
    pod.mutable_spec()->set_nodename("node");
    const auto filtered = pod_filter()->filter_decoded(pod);
    EXPECT_TRUE(api::as<api::core::Pod>(*filtered).spec().containers(0).env().empty());

    scheduler::Trimmer trimmer;
    const auto whole = scheduler::Trimmer::info_of(trimmer.trim(api::copy(pod)));
    const auto part = scheduler::Trimmer::info_of(trimmer.trim(filtered));
    EXPECT_EQ(part->shape, whole->shape);
    EXPECT_EQ(part->started, whole->started);
    EXPECT_EQ(part->priority, 7);
    EXPECT_TRUE(part->terminal && part->preempted);
    EXPECT_TRUE(api::same(*part->pod, *whole->pod));
}

TEST(Trim, ARevisionKeepsItsShapeUnlessAnInputHasChanged) {
    auto first = resized_pod();
    first.mutable_metadata()->set_generation(1);
    first.mutable_spec()->set_nodename("node");
    const auto keeps_shape = [&](const char* patch) {
        const auto json = api::merge_patch(api::to_value(first), api::parse_json(patch).value());
        const auto second = std::make_shared<api::core::Pod>();
        EXPECT_TRUE(api::from_json(api::json_text(json), second.get()));
        scheduler::PodShapes shared;
        scheduler::PodInfo before(api::copy(first), &shared);
        // Not the interned one, which an equal shape would be replaced with.
        before.shape = std::make_shared<scheduler::PodShape>(first);
        const scheduler::PodInfo now(second, &shared, &before);
        EXPECT_TRUE(*now.shape == scheduler::PodShape(*second)) << patch;
        return now.shape == before.shape;
    };
    EXPECT_TRUE(keeps_shape(R"({"status":{"phase":"Running","conditions":null}})"));
    EXPECT_TRUE(keeps_shape(R"({"metadata":{"annotations":{"a":"b"}}})"));
    for (
        const char* patch : {
            R"({"metadata":{"labels":{"app":"db"}}})",
            R"({"metadata":{"uid":"other"}})",
            R"({"metadata":{"deletionTimestamp":"2026-01-01T00:00:00Z"}})",
            R"({"metadata":{"generation":2},"spec":{"overhead":{"cpu":"1"}}})",
            R"({"spec":{"nodeName":null}})",
            R"({"status":{"containerStatuses":null}})",
            R"({"status":{"containerStatuses":[{"name":"main","allocatedResources":{"cpu":"3"},
                                                 "resources":{"requests":{"memory":"1Gi"}}}]}})",
            R"({"status":{"resources":{"requests":{"cpu":"5"}},"allocatedResources":{"cpu":"5"}}})",
            R"({"status":{"conditions":[{"type":"PodResizePending","reason":"Infeasible"}]}})",
        })
        EXPECT_FALSE(keeps_shape(patch)) << patch;
    first.mutable_metadata()->clear_generation();
    EXPECT_FALSE(keeps_shape(R"({"spec":{"overhead":{"cpu":"1"}}})"));
}

TEST(Trim, PendingPodsAndThoseForExtendersStayComplete) {
    EXPECT_TRUE(api::same(*pod_filter()->filter_decoded(resized_pod()), resized_pod()));
    EXPECT_EQ(pod_filter({.keep_pods = true}), nullptr);
}

}  // namespace
