// The real scheduler beside a slow, plain one, over clusters by chance that change all the time.
// COXSWAIN_SEED=N tries that one again.

#include <gtest/gtest.h>

#include <cstdlib>

#include "api/proto/storage_v1.pb.h"
#include "api/volume_binding.h"
#include "scheduler/framework.h"
#include "scheduler/trim.h"
#include "test/scheduler/plain_scheduler.h"
#include "test/scheduler/random_cluster.h"

namespace {

using scheduler::PodInfo;
using scheduler::Trimmer;
namespace devices = scheduler::devices;

class Both {
  public:
    explicit Both(std::uint64_t seed) : cluster_(seed) {
        for (const char* name : {"a", "b", "c"})
            set_namespace(name);
        auto service = std::make_shared<api::core::Service>();
        service->mutable_metadata()->set_namespace_("a");
        service->mutable_metadata()->set_name("service");
        (*service->mutable_spec()->mutable_selector())["app"] = "one";
        world_.services.push_back(service);
        real_.set_object(trimmer_.trim(service));
        auto set = std::make_shared<api::apps::ReplicaSet>();
        set->mutable_metadata()->set_namespace_("b");
        set->mutable_metadata()->set_name("set");
        (*set->mutable_spec()->mutable_selector()->mutable_matchlabels())["tier"] = "front";
        world_.replica_sets.push_back(set);
        real_.set_object(trimmer_.trim(set));
        for (const char* name : {"a", "b", "c"})
            for (const char* claim : test::kClaims)
                set_claim(name, claim);
        auto kind = std::make_shared<devices::DeviceClass>();
        kind->mutable_metadata()->set_name("any");
        real_.set_object(kind);
        for (int i = 0; i < 12; ++i)
            set_node();
    }

    // Something happens, then a pod comes.
    void step(int i) {
        if (random().chance(1, 10)) set_node();
        if (random().chance(1, 20)) remove_node();
        if (random().chance(1, 20)) set_namespace("b");
        if (random().chance(1, 20)) remove_namespace("b");
        if (random().chance(1, 4)) remove_pod();
        if (random().chance(1, 4)) set_volume_limit();
        if (random().chance(1, 4)) set_attachment();
        if (random().chance(1, 10)) end_pod();
        const auto pod = cluster_.pod("p" + std::to_string(i));
        if (random().chance(1, 4)) add_device_claim(pod.get());
        const auto expected = plain::judge(world_, *pod);
        const PodInfo info(pod);
        ASSERT_EQ(explained(info), expected) << pod->DebugString();

        const auto outcome = framework_.schedule(info, real_, &random());
        std::int64_t best = -1;
        for (const auto& [name, judgement] : expected)
            if (judgement.refused_by.empty()) best = std::max(best, judgement.total);
        ASSERT_EQ(outcome.node.empty(), best < 0);
        if (best < 0) return;
        ASSERT_EQ(expected.at(outcome.node).total, best);
        for (const auto& [claim, allocation, timeout, extended] : outcome.devices)
            take_devices(*claim, *allocation, outcome.node);
        place(pod, outcome.node);
    }

  private:
    base::Random& random() { return cluster_.random(); }

    std::map<std::string, plain::Judgement> explained(const PodInfo& pod) const {
        std::map<std::string, plain::Judgement> out;
        for (const auto& node : framework_.explain(pod, real_).nodes)
            out[node.name] = {node.refused_by, node.total};
        return out;
    }
    void set_namespace(const std::string& name) {
        auto made = std::make_shared<api::core::Namespace>();
        made->mutable_metadata()->set_name(name);
        (*made->mutable_metadata()->mutable_labels())["team"] =
            random().chance(1, 2) ? "red" : "blue";
        world_.namespaces[name] = made;
        real_.set_object(made);
    }
    // Its pods stay, as when its finalizer is removed by hand.
    void remove_namespace(const std::string& name) {
        auto without_labels = std::make_shared<api::core::Namespace>();
        without_labels->mutable_metadata()->set_name(name);
        world_.namespaces[name] = without_labels;
        real_.remove_object(*without_labels);
    }
    void set_claim(const std::string& namespace_name, const std::string& name) {
        const std::string volume_name = namespace_name + "-" + name;
        auto claim = std::make_shared<api::core::PersistentVolumeClaim>();
        claim->mutable_metadata()->set_namespace_(namespace_name);
        claim->mutable_metadata()->set_name(name);
        claim->mutable_spec()->add_accessmodes(name == "alone" ? "ReadWriteOncePod"
                                                               : "ReadWriteMany");
        claim->mutable_spec()->set_volumename(volume_name);
        (*claim->mutable_metadata()->mutable_annotations())[api::kBindCompleted] = "yes";
        world_.claims[api::key_of(*claim)] = claim;
        real_.set_object(claim);
        auto volume = std::make_shared<api::core::PersistentVolume>();
        volume->mutable_metadata()->set_name(volume_name);
        auto* source = volume->mutable_spec()->mutable_persistentvolumesource()->mutable_csi();
        source->set_driver("driver");
        source->set_volumehandle(volume_name);
        real_.set_object(volume);
    }
    // Its pod's name is its name.
    void add_device_claim(api::core::Pod* pod) {
        const auto count = static_cast<int>(random().between(1, 2));
        const auto size = static_cast<std::int64_t>(random().between(1, 3));
        auto claim = std::make_shared<devices::ResourceClaim>();
        claim->mutable_metadata()->set_namespace_(pod->metadata().namespace_());
        claim->mutable_metadata()->set_name(pod->metadata().name());
        auto* request = claim->mutable_spec()->mutable_devices()->add_requests();
        request->set_name("r");
        request->mutable_exactly()->set_deviceclassname("any");
        request->mutable_exactly()->set_count(count);
        request->mutable_exactly()->add_selectors()->mutable_cel()->set_expression(
            "device.attributes['driver'].size >= " + std::to_string(size));
        world_.device_claims[api::key_of(*claim)] = {count, size};
        real_.set_object(claim);
        auto* use = pod->mutable_spec()->add_resourceclaims();
        use->set_name("devices");
        use->set_resourceclaimname(claim->metadata().name());
    }
    void take_devices(const devices::ResourceClaim& claim,
                      const devices::AllocationResult& allocation, const std::string& node) {
        const auto [count, size] = world_.device_claims.at(api::key_of(claim));
        ASSERT_EQ(allocation.devices().results_size(), count);
        for (const auto& result : allocation.devices().results()) {
            ASSERT_EQ(result.pool(), node);
            for (auto& device : world_.devices.at(node)) {
                if (device.name != result.device()) continue;
                ASSERT_FALSE(device.is_taken);
                ASSERT_GE(device.size, size);
                device.is_taken = true;
            }
        }
        auto allocated = api::copy(claim);
        *allocated->mutable_status()->mutable_allocation() = allocation;
        real_.set_object(allocated);
    }
    // Once a node has devices, it has these.
    void set_devices(const std::string& node) {
        if (world_.devices.contains(node) || random().chance(1, 3)) return;
        auto slice = std::make_shared<devices::ResourceSlice>();
        slice->mutable_metadata()->set_name(node);
        slice->mutable_spec()->set_driver("driver");
        slice->mutable_spec()->set_nodename(node);
        slice->mutable_spec()->mutable_pool()->set_name(node);
        slice->mutable_spec()->mutable_pool()->set_resourceslicecount(1);
        for (std::uint64_t i = random().between(1, 4); i > 0; --i) {
            const plain::Device one{"d" + std::to_string(i),
                                    static_cast<std::int64_t>(random().between(1, 3))};
            world_.devices[node].push_back(one);
            auto* device = slice->mutable_spec()->add_devices();
            device->set_name(one.name);
            (*device->mutable_attributes())["size"].set_int_(one.size);
        }
        real_.set_object(slice);
    }
    void set_volume_limit() {
        const std::string name = "n" + std::to_string(random().below(15));
        auto node = std::make_shared<api::storage::CSINode>();
        node->mutable_metadata()->set_name(name);
        auto* driver = node->mutable_spec()->add_drivers();
        driver->set_name("driver");
        world_.volume_limits.erase(name);
        if (random().chance(2, 3)) {
            const int limit = static_cast<int>(random().between(0, 3));
            world_.volume_limits[name] = limit;
            driver->mutable_allocatable()->set_count(limit);
        }
        real_.set_object(node);
    }
    // Attached, or not any more; one volume is on one node.
    void set_attachment() {
        const std::string volume = random().chance(1, 2) ? "a-v1" : "b-v2";
        auto attachment = std::make_shared<api::storage::VolumeAttachment>();
        attachment->mutable_metadata()->set_name(volume);
        auto* spec = attachment->mutable_spec();
        spec->mutable_source()->set_persistentvolumename(volume);
        if (const auto it = world_.attached.find(volume); it != world_.attached.end()) {
            spec->set_nodename(it->second);
            world_.attached.erase(it);
            return real_.remove_object(*attachment);
        }
        spec->set_nodename("n" + std::to_string(random().below(15)));
        world_.attached[volume] = spec->nodename();
        real_.set_object(attachment);
    }
    void set_node() {
        const auto node = cluster_.node("n" + std::to_string(random().below(15)));
        world_.nodes[node->metadata().name()] = node;
        const auto trimmed = trimmer_.trim(node);
        real_.set_node(api::as<api::core::Node>(trimmed), Trimmer::images_of(trimmed));
        set_devices(node->metadata().name());
    }
    void remove_node() {
        const std::string name = "n" + std::to_string(random().below(15));
        world_.nodes.erase(name);
        real_.remove_node(name);
    }
    // Assumed first, then confirmed, as in the real thing.
    void place(const std::shared_ptr<api::core::Pod>& pod, const std::string& node) {
        real_.assume(std::make_shared<PodInfo>(pod), node);
        auto placed = api::copy(*pod);
        placed->mutable_spec()->set_nodename(node);
        if (random().chance(1, 2)) real_.set_pod(Trimmer::info_of(trimmer_.trim(placed)));
        world_.pods[api::key_of(*pod)] = placed;
    }
    std::string some_pod() {
        if (world_.pods.empty()) return "";
        auto it = world_.pods.begin();
        std::advance(it, random().below(world_.pods.size()));
        return it->first;
    }
    void remove_pod() {
        const auto key = some_pod();
        world_.pods.erase(key);
        real_.remove_pod(key);
    }
    void end_pod() {
        const auto key = some_pod();
        if (key.empty()) return;
        auto ending = api::copy(*world_.pods[key]);
        ending->mutable_metadata()->mutable_deletiontimestamp()->set_seconds(1);
        world_.pods[key] = ending;
        real_.set_pod(Trimmer::info_of(trimmer_.trim(ending)));
    }

    test::RandomCluster cluster_;
    plain::World world_;
    Trimmer trimmer_;
    scheduler::Cluster real_;
    scheduler::Framework framework_{scheduler::default_configuration().profiles[0]};
};

void run(std::uint64_t seed) {
    SCOPED_TRACE("COXSWAIN_SEED=" + std::to_string(seed));
    Both both(seed);
    for (int i = 0; i < 60 && !::testing::Test::HasFatalFailure(); ++i)
        both.step(i);
}

TEST(Judge, FindsTheSameNodesAndTheSameScores) {
    if (const char* seed = std::getenv("COXSWAIN_SEED")) return run(std::stoull(seed));
    for (std::uint64_t seed = 1; seed <= 60 && !HasFatalFailure(); ++seed)
        run(seed);
}

}  // namespace
