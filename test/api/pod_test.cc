#include "api/pod.h"

#include <gtest/gtest.h>

#include "api/codec/json.h"
#include "api/codec/yaml.h"
#include "api/node_affinity.h"
#include "api/proto/core_v1_pod.pb.h"

namespace {

using api::ResizeStatus;

api::core::Pod pod_from_yaml(const std::string& yaml) {
    api::core::Pod pod;
    const auto value = api::parse_yaml(yaml);
    EXPECT_TRUE(value && api::from_value(*value, &pod)) << yaml;
    return pod;
}

std::string totals_text(const api::ResourceTotals& totals) {
    std::string out;
    for (const auto& [name, amount] : totals)
        out += (out.empty() ? "" : " ") + name + "=" + amount.to_string();
    return out;
}

TEST(PodTotals, AnInitContainerRunsBesideTheSidecarsBeforeIt) {
    const auto pod = pod_from_yaml(R"(
spec:
  initContainers:
  - {name: early, restartPolicy: Always, resources: {requests: {cpu: "1", memory: 1Gi}}}
  - {name: init, resources: {requests: {cpu: "8"}}}
  - {name: late, restartPolicy: Always, resources: {requests: {cpu: "2", memory: 2Gi}}}
  containers:
  - {name: app, resources: {requests: {cpu: "4", memory: 4Gi}}})");
    EXPECT_EQ(totals_text(api::container_requests(pod.spec())), "cpu=9 memory=7Gi");
    EXPECT_EQ(totals_text(api::container_limits(pod.spec())), "");
}

TEST(PodTotals, PodLevelResourcesReplaceTheContainersAndOverheadIsAdded) {
    const auto pod = pod_from_yaml(R"(
spec:
  overhead: {cpu: 100m, memory: 1Gi}
  resources: {requests: {cpu: "2"}, limits: {cpu: "3"}}
  containers:
  - {name: a, resources: {requests: {cpu: "1", memory: 1Gi}}}
  - {name: b})");
    EXPECT_EQ(totals_text(api::pod_requests(pod, ResizeStatus::kIgnore)), "cpu=2100m memory=2Gi");
    EXPECT_EQ(totals_text(api::pod_limits(pod, ResizeStatus::kIgnore)), "cpu=3100m");
    const api::ResourceTotals defaults{{"memory", *api::Quantity::parse("5Gi")}};
    EXPECT_EQ(totals_text(api::pod_requests(pod, ResizeStatus::kIgnore, defaults)),
              "cpu=2100m memory=7Gi");
}

TEST(PodTotals, AResizeCountsWithItsLargestStageUnlessItIsInfeasible) {
    auto pod = pod_from_yaml(R"(
spec:
  containers:
  - {name: a, resources: {requests: {cpu: "1", memory: 8Gi}, limits: {cpu: "1"}}}
status:
  containerStatuses:
  - name: a
    allocatedResources: {cpu: "2", memory: 2Gi}
    resources: {requests: {cpu: "3", memory: 1Gi}, limits: {cpu: "4"}})");
    constexpr auto kStatus = ResizeStatus::kOfContainers;
    EXPECT_EQ(totals_text(api::pod_requests(pod, ResizeStatus::kIgnore)), "cpu=1 memory=8Gi");
    EXPECT_EQ(totals_text(api::pod_requests(pod, kStatus)), "cpu=3 memory=8Gi");
    EXPECT_EQ(totals_text(api::pod_limits(pod, kStatus)), "cpu=4");
    auto* pending = pod.mutable_status()->add_conditions();
    pending->set_type("PodResizePending");
    pending->set_reason("Infeasible");
    EXPECT_EQ(totals_text(api::pod_requests(pod, kStatus)), "cpu=3 memory=2Gi");
}

TEST(NodeAffinity, ANumberOutOfRangeMatchesNeitherGtNorLt) {
    const auto matches = [](const char* label, const char* op, const char* bound) {
        api::core::Node node;
        (*node.mutable_metadata()->mutable_labels())["n"] = label;
        api::core::NodeSelectorTerm term;
        auto* requirement = term.add_matchexpressions();
        requirement->set_key("n");
        requirement->set_operator_(op);
        requirement->add_values(bound);
        return api::matches_node(term, node);
    };
    EXPECT_TRUE(matches("9223372036854775807", "Gt", "5"));
    EXPECT_FALSE(matches("9223372036854775808", "Lt", "5"));
    EXPECT_FALSE(matches("5", "Gt", "9223372036854775808"));
    EXPECT_FALSE(matches("", "Lt", "5"));
}

TEST(PodTotals, OnlyTheSchedulerCountsThePodLevelStatus) {
    const auto pod = pod_from_yaml(R"(
spec:
  resources: {requests: {cpu: "1"}}
  containers: [{name: a}]
status:
  allocatedResources: {cpu: "2"}
  resources: {requests: {cpu: "3"}})");
    EXPECT_EQ(totals_text(api::pod_requests(pod, ResizeStatus::kOfContainers)), "cpu=1");
    EXPECT_EQ(totals_text(api::pod_requests(pod, ResizeStatus::kOfPod)), "cpu=3");
}

}  // namespace
