// Objects that the API accepts from a tenant must not crash, stall or mislead the scheduler.

#include <gtest/gtest.h>

#include <limits>

#include "api/codec/yaml.h"
#include "api/proto/core_v1_persistentvolume.pb.h"
#include "api/proto/storage_v1.pb.h"
#include "base/virtual_time.h"
#include "scheduler/devices/allocator.h"
#include "scheduler/framework.h"
#include "scheduler/plugins/plugins.h"
#include "scheduler/queue.h"
#include "test/scheduler/objects.h"

namespace {

using scheduler::Change;
namespace devices = scheduler::devices;

template <class T>
std::shared_ptr<T> from_yaml(const std::string& yaml) {
    auto out = std::make_shared<T>();
    EXPECT_TRUE(api::from_value(api::parse_yaml(yaml).value(), out.get())) << yaml;
    return out;
}

// Uses every feature that a plugin can reject a pod for.
scheduler::PodInfoPtr demanding_pod() {
    return test::info(from_yaml<api::core::Pod>(R"(
metadata: {namespace: default, name: p, labels: {a: b}}
spec:
  nodeSelector: {a: b}
  containers: [{name: c, ports: [{hostPort: 80}], resources: {requests: {cpu: "1"}}}]
  volumes: [{name: a, persistentVolumeClaim: {claimName: a}}, {name: b, iscsi: {iqn: b}}]
  resourceClaims: [{name: a, resourceClaimName: a}]
  topologySpreadConstraints:
  - {maxSkew: 1, topologyKey: zone, whenUnsatisfiable: DoNotSchedule, labelSelector: {}}
  affinity:
    podAffinity:
      requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: zone, labelSelector: {}}]
    podAntiAffinity:
      requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: rack, labelSelector: {}}]
)"));
}

// Every shape in which View reports a change of this kind.
std::vector<Change> changes_of(Change::Kind kind, const scheduler::NodeInfo& node) {
    Change change;
    change.kind = kind;
    if ((kind & Change::kNodes) != 0) {
        if (kind != Change::kNodeRemoved) change.node = &node;
        if (kind != Change::kNodeAdded) change.old_node = node.shared_node();
        return {change};
    }
    std::vector<Change> out;
    if ((kind & Change::kPods) != 0) {
        change.pod = demanding_pod();
        if (kind == Change::kPodChanged) change.old_pod = change.pod;
        out.push_back(change);  // its node is gone
        change.node = &node;
        out.push_back(change);
        return out;
    }
    out.push_back(change);
    for (const api::ObjectPtr& object : std::initializer_list<api::ObjectPtr>{
             std::make_shared<api::core::PersistentVolumeClaim>(),
             std::make_shared<api::core::PersistentVolume>(),
             std::make_shared<api::storage::VolumeAttachment>(),
             std::make_shared<api::storage::CSINode>(), std::make_shared<devices::ResourceClaim>(),
             std::make_shared<devices::DeviceClass>()})
        for (const int sides : {1, 2, 3}) {
            change.old_object = (sides & 1) != 0 ? object : nullptr;
            change.object = (sides & 2) != 0 ? object : nullptr;
            out.push_back(change);
        }
    return out;
}

class HostilePods : public ::testing::Test {
  protected:
    HostilePods() { cluster_.set_node(test::node("n")); }

    scheduler::Outcome schedule(const std::shared_ptr<api::core::Pod>& pod) {
        base::Random random(1);
        return framework_.schedule(*test::info(pod), cluster_, &random);
    }
    void expect_rejected(const std::shared_ptr<api::core::Pod>& pod, const std::string& reason) {
        const std::string message = schedule(pod).message;
        EXPECT_NE(message.find(reason), std::string::npos) << message;
    }
    // A pod whose claim asks for the node's only device with this selector.
    std::shared_ptr<api::core::Pod> pod_with_device(const std::string& selector) {
        cluster_.set_object(from_yaml<devices::DeviceClass>("{metadata: {name: any}}"));
        cluster_.set_object(from_yaml<devices::ResourceSlice>(
            "{metadata: {name: s}, spec: {driver: d, allNodes: true, pool: {name: p, "
            "resourceSliceCount: 1}, devices: [{name: one}]}}"));
        cluster_.set_object(from_yaml<devices::ResourceClaim>(
            "{metadata: {namespace: default, name: c}, spec: {devices: {requests: [{name: r, "
            "exactly: {deviceClassName: any, selectors: [{cel: {expression: '" +
            selector + "'}}]}}]}}}"));
        auto pod = test::pod("p");
        pod->mutable_spec()->add_resourceclaims()->set_resourceclaimname("c");
        return pod;
    }

    scheduler::Cluster cluster_;
    scheduler::Framework framework_{scheduler::default_configuration().profiles[0]};
};

TEST_F(HostilePods, EveryPluginSurvivesEveryKindOfChange) {
    cluster_.set_object(
        from_yaml<devices::ResourceClaim>("{metadata: {namespace: default, name: a}}"));
    const auto pod = demanding_pod();
    for (const auto& built_in : scheduler::built_in_plugins()) {
        const auto plugin = built_in.make("").value();
        for (unsigned kind = 1; kind <= Change::kAll; kind *= 2)
            for (const auto& change : changes_of(Change::Kind(kind), *cluster_.node("n"))) {
                scheduler::Queue queue({});
                queue.set(pod, {});
                queue.refused(queue.pop({})->key, {plugin.get()}, {});
                queue.wake(change, cluster_, {});
                if ((plugin->wakes_on() & kind) == 0) {
                    EXPECT_EQ(queue.unschedulable(), 1U) << built_in.name << " " << kind;
                }
            }
    }
}

TEST_F(HostilePods, RequestsThatOverflowInt64DoNotFit) {
    auto pod = test::pod("p", "", "4Ei");
    for (int i = 0; i < 3; ++i)
        *pod->mutable_spec()->add_containers() = pod->spec().containers(0);
    expect_rejected(pod, "Insufficient memory");

    // Bound by its creator, it fills the node until it is gone.
    pod->mutable_spec()->set_nodename("n");
    cluster_.set_pod(test::info(pod));
    expect_rejected(test::pod("q", "", "1Gi"), "Insufficient memory");
    cluster_.remove_pod("default/p");
    EXPECT_EQ(schedule(test::pod("q", "", "8Gi")).node, "n");
}

TEST_F(HostilePods, TheLowestPriorityIsLast) {
    scheduler::Queue queue({});
    auto lowest = test::pod("lowest");
    lowest->mutable_spec()->set_priority(std::numeric_limits<std::int32_t>::min());
    queue.set(test::info(lowest), {});
    queue.set(test::info(test::pod("plain")), {});
    EXPECT_EQ(queue.pop({})->key, "default/plain");
}

TEST_F(HostilePods, OverlongListsAreRejected) {
    auto spread = test::pod("p");
    auto affinity = test::pod("p");
    auto claims = test::pod("p");
    auto resources = test::pod("p");
    auto disks = test::pod("p");
    auto unbound = test::pod("p");
    cluster_.set_object(from_yaml<api::storage::StorageClass>(
        "{metadata: {name: late}, volumeBindingMode: WaitForFirstConsumer}"));
    for (int i = 0; i <= scheduler::kMaxListSize; ++i) {
        spread->mutable_spec()->add_topologyspreadconstraints();
        affinity->mutable_spec()
            ->mutable_affinity()
            ->mutable_podantiaffinity()
            ->add_preferredduringschedulingignoredduringexecution();
        claims->mutable_spec()->add_resourceclaims();
        disks->mutable_spec()->add_volumes()->mutable_volumesource()->mutable_iscsi();
        const std::string name = "c" + std::to_string(i);
        unbound->mutable_spec()
            ->add_volumes()
            ->mutable_volumesource()
            ->mutable_persistentvolumeclaim()
            ->set_claimname(name);
        cluster_.set_object(from_yaml<api::core::PersistentVolumeClaim>(
            "{metadata: {namespace: default, name: " + name +
            "}, spec: {storageClassName: late}}"));
        auto* container = resources->mutable_spec()->mutable_containers(0);
        (*container->mutable_resources()->mutable_requests())["a/" + std::to_string(i)].set_string(
            "1");
    }
    expect_rejected(spread, "pod has more than 256 topology spread constraints");
    expect_rejected(affinity, "pod has more than 256 pod affinity terms");
    expect_rejected(claims, "pod has more than 256 resource claims");
    expect_rejected(disks, "pod has more than 256 inline disks");
    expect_rejected(unbound, "pod has more than 256 unbound PersistentVolumeClaims");
    EXPECT_EQ(framework_.explain(*test::info(resources), cluster_).nodes[0].reasons.size(), 16U);
}

TEST_F(HostilePods, ADeviceSelectorHasACostLimit) {
    std::string selector = "true";
    for (int depth = 0; depth < 12; ++depth)
        selector = "[0,1,2,3,4,5,6,7,8,9].all(x, " + selector + ")";
    expect_rejected(pod_with_device(selector), "actual cost limit exceeded");
}

TEST_F(HostilePods, ADeviceSelectorHasADeadline) {
    const base::VirtualTime time(1);
    std::string pattern;
    for (int i = 0; i < 6000; ++i)
        pattern += "a{1000}";
    expect_rejected(pod_with_device(R"(device.driver.matches("a" + ")" + pattern + "\")"),
                    "it needs more than 5s of CPU time");
}

TEST_F(HostilePods, DeviceAllocationEndsWithItsBudget) {
    pod_with_device("true");
    const auto claim = cluster_.objects().get<devices::ResourceClaim>("default/c");
    const std::vector claims{scheduler::read_claim(claim, cluster_.objects()).value()};
    const scheduler::Allocator allocator(claims, cluster_.devices());
    std::int64_t budget = 10;
    EXPECT_EQ(allocator.allocate(*test::node("n"), &budget).error().message,
              "timed out trying to allocate devices");
    budget = 1000;
    EXPECT_TRUE(allocator.allocate(*test::node("n"), &budget));
}

TEST_F(HostilePods, AClaimThatIsNamedTwiceIsAllocatedOnce) {
    auto pod = pod_with_device("true");
    pod->mutable_spec()->add_resourceclaims()->set_resourceclaimname("c");
    EXPECT_EQ(schedule(pod).devices.size(), 1U);
}

}  // namespace
