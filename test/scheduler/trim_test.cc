#include "scheduler/trim.h"

#include <gtest/gtest.h>

#include "api/codec/json.h"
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

TEST(Trim, PendingPodsAndThoseForExtendersStayComplete) {
    EXPECT_TRUE(api::same(*pod_filter()->filter_decoded(resized_pod()), resized_pod()));
    EXPECT_EQ(pod_filter({.keep_pods = true}), nullptr);
}

}  // namespace
