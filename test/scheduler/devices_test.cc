// Claims of devices, from a pod's queue to its node.

#include <fmt/format.h>

#include "api/codec/yaml.h"
#include "api/proto/resource_v1.pb.h"
#include "api/status.h"
#include "scheduler/claim_writer.h"
#include "test/scheduler/fixture.h"

namespace {

using api::core::Pod;
using test::node;
using test::pod;
namespace devices = ::k8s::io::api::resource::v1;

class DevicesTest : public test::SchedulerFixture {
  protected:
    template <class T>
    void put(const std::string& name, const std::string& yaml, bool namespaced = false) {
        auto object = std::make_shared<T>();
        const auto read = api::from_value(api::parse_yaml(yaml).value(), object.get());
        ASSERT_TRUE(read) << read.error().message;
        object->mutable_metadata()->set_name(name);
        if (namespaced) object->mutable_metadata()->set_namespace_("default");
        server->put(object);
    }
    // Each node has one device.
    void put_devices(std::initializer_list<const char*> nodes) {
        put<devices::DeviceClass>("gpu", "{}");
        for (const std::string name : nodes) {
            server->put(node(name));
            put<devices::ResourceSlice>(
                name, "{spec: {driver: d, nodeName: " + name + ", pool: {name: " + name +
                          ", generation: 1, resourceSliceCount: 1}, devices: [{name: gpu-0}]}}");
        }
    }
    void put_claim(const std::string& name) {
        put<devices::ResourceClaim>(
            name,
            "{spec: {devices: {requests: [{name: r, exactly: {deviceClassName: gpu, "
            "allocationMode: ExactCount, count: 1}}]}}}",
            true);
    }
    static std::shared_ptr<Pod> pod_with(const std::string& name, const std::string& claim) {
        auto out = pod(name);
        auto* use = out->mutable_spec()->add_resourceclaims();
        use->set_name("gpu");
        use->set_resourceclaimname(claim);
        return out;
    }
    devices::ResourceClaimStatus status_of(const std::string& claim) const {
        return server->find<devices::ResourceClaim>("default/" + claim)->status();
    }
    bool says(const std::string& name, const std::string& text) const {
        const auto& conditions = server->find<Pod>("default/" + name)->status().conditions();
        return !conditions.empty() && conditions[0].message().find(text) != std::string::npos;
    }
};

TEST_F(DevicesTest, GroupsThatAreTooSmallDoNotExhaustTheSearch) {
    test::on_loop(loop, [this]() -> base::Awaitable<void> {
        auto scheduler = make();
        server->put(node("n1"));
        put<devices::DeviceClass>("cpu",
                                  "{spec: {selectors: [{cel: {expression: \"cel.bind(unused, 1 / "
                                  "0, cel.bind(d, device.attributes['d'], d.numa >= 0))\"}}]}}");
        std::string cpus;
        for (int i = 0; i < 125; ++i)
            cpus += fmt::format("{{name: c{}, attributes: {{numa: {{int: {}}}}}}},", i,
                                std::min(i / 31, 3));
        put<devices::ResourceSlice>("n1",
                                    "{spec: {driver: d, nodeName: n1, pool: {name: p, generation: "
                                    "1, resourceSliceCount: 1}, devices: [" +
                                        cpus + "]}}");
        put<devices::ResourceClaim>(
            "mine",
            "{spec: {devices: {constraints: [{matchAttribute: d/numa}], requests: [{name: r, "
            "exactly: {deviceClassName: cpu, allocationMode: ExactCount, count: 32}}]}}}",
            true);
        scheduler->start();
        (void)co_await client->create<Pod>(pod_with("p", "mine"));
        EXPECT_TRUE(co_await test::eventually([this] { return node_of("p") == "n1"; }));
        co_await scheduler->stop();
    });
}

TEST_F(DevicesTest, AClaimHasItsDeviceAndItsPodBeforeThePodHasItsNode) {
    test::on_loop(loop, [this]() -> base::Awaitable<void> {
        auto scheduler = make();
        put_devices({"n1"});
        put_claim("mine");
        server->reactor = [&](const test::Call& a) -> std::optional<base::Error> {
            if (a.subresource == "binding") {
                EXPECT_EQ(status_of("mine").reservedfor_size(), 1);
                EXPECT_EQ(status_of("mine").allocation().devices().results(0).device(), "gpu-0");
            }
            return std::nullopt;
        };
        scheduler->start();
        (void)co_await client->create<Pod>(pod_with("p", "mine"));
        EXPECT_TRUE(co_await test::eventually([this] { return node_of("p") == "n1"; }));
        const auto claim = server->find<devices::ResourceClaim>("default/mine");
        EXPECT_EQ(claim->metadata().finalizers(0), "resource.kubernetes.io/delete-protection");
        EXPECT_EQ(claim->status().reservedfor(0).uid(),
                  server->find<Pod>("default/p")->metadata().uid());
        server->reactor = nullptr;
        // There is one device, which the next claim gets once it is free.
        put_claim("next");
        (void)co_await client->create<Pod>(pod_with("q", "next"));
        auto refused = [this] { return says("q", "1 cannot allocate all claims"); };
        EXPECT_TRUE(co_await test::eventually(refused));
        auto freed = api::copy(*claim);
        freed->clear_status();
        server->put(freed);
        EXPECT_TRUE(co_await test::eventually([this] { return node_of("q") == "n1"; }));
        co_await scheduler->stop();
    });
}

TEST_F(DevicesTest, ALateResponseDoesNotReviveADeletedClaim) {
    test::on_loop(loop, [this]() -> base::Awaitable<void> {
        put_claim("mine");
        const auto claim = server->find<devices::ResourceClaim>("default/mine");
        scheduler::Cluster cluster;
        cluster.set_object(claim);
        server->reactor = [&](const test::Call&) -> std::optional<base::Error> {
            cluster.remove_object(*claim);
            return std::nullopt;
        };
        scheduler::ClaimWriter writer(client, &cluster);
        const auto written = co_await writer.free(claim);
        EXPECT_TRUE(written);
        EXPECT_EQ(cluster.objects().known(*claim), nullptr);
        server->reactor = nullptr;
    });
}

TEST_F(DevicesTest, NoDeviceIsGivenTwiceThoughBindingsFail) {
    test::on_loop(loop, [this]() -> base::Awaitable<void> {
        auto scheduler = make();
        put_devices({"n1", "n2", "n3", "n4"});
        int failures = 6;
        server->reactor = [&](const test::Call& a) -> std::optional<base::Error> {
            const bool binds = a.subresource == "binding" ||
                               (a.resource == "resourceclaims" && a.verb == "update");
            if (binds && failures-- > 0)
                return failures % 2 == 0 ? base::unavailable("no quorum")
                                         : api::forbidden(a.resource, "x", "not now");
            return std::nullopt;
        };
        scheduler->start();
        for (const std::string name : {"a", "b", "c", "d"}) {
            put_claim(name);
            (void)co_await client->create<Pod>(pod_with("p" + name, name));
        }
        auto all_bound = [this] {
            for (const char* name : {"pa", "pb", "pc", "pd"})
                if (node_of(name).empty()) return false;
            return true;
        };
        EXPECT_TRUE(co_await test::eventually(all_bound));
        std::set<std::string> pools;
        for (const std::string name : {"a", "b", "c", "d"}) {
            const std::string pool = status_of(name).allocation().devices().results(0).pool();
            EXPECT_EQ(pool, node_of("p" + name));
            pools.insert(pool);
        }
        EXPECT_EQ(pools.size(), 4U);
        co_await scheduler->stop();
    });
}

TEST_F(DevicesTest, WhatAFailedBindingHadTakenIsGivenBack) {
    test::on_loop(loop, [this]() -> base::Awaitable<void> {
        auto scheduler = make();
        put_devices({"n1"});
        put_claim("mine");
        bool open = false;
        server->reactor = [&](const test::Call& a) -> std::optional<base::Error> {
            if (a.subresource == "binding" && !open) return api::forbidden("pods", "p", "not now");
            return std::nullopt;
        };
        scheduler->start();
        (void)co_await client->create<Pod>(pod_with("p", "mine"));
        auto failed = [this] { return says("p", "running Bind plugin \"DefaultBinder\""); };
        EXPECT_TRUE(co_await test::eventually(failed));
        server->erase(api::resource_of<Pod>(), "default/p");
        auto freed = [this] {
            return !status_of("mine").has_allocation() && status_of("mine").reservedfor().empty();
        };
        EXPECT_TRUE(co_await test::eventually(freed));
        open = true;
        put_claim("next");
        (void)co_await client->create<Pod>(pod_with("q", "next"));
        EXPECT_TRUE(co_await test::eventually([this] { return node_of("q") == "n1"; }));
        co_await scheduler->stop();
    });
}

TEST_F(DevicesTest, APodWaitsInSilenceForClaimsThatAreBeingMade) {
    test::on_loop(loop, [this]() -> base::Awaitable<void> {
        auto scheduler = make();
        put_devices({"n1"});
        scheduler->start();
        auto p = pod("p");
        auto* use = p->mutable_spec()->add_resourceclaims();
        use->set_name("gpu");
        use->set_resourceclaimtemplatename("some");
        const auto made = co_await client->create<Pod>(p);
        (void)co_await base::sleep_for(base::Millis(50));
        EXPECT_EQ(server->count("create", "events"), 0);
        EXPECT_TRUE(server->find<Pod>("default/p")->status().conditions().empty());
        put_claim("p-gpu-x");
        auto named = api::copy(*server->find<Pod>("default/p"));
        auto* status = named->mutable_status()->add_resourceclaimstatuses();
        status->set_name("gpu");
        status->set_resourceclaimname("p-gpu-x");
        server->put(named);
        EXPECT_TRUE(co_await test::eventually([this] { return says("p", "not owner"); }));
        auto claim = api::copy(*server->find<devices::ResourceClaim>("default/p-gpu-x"));
        *claim->mutable_metadata()->add_ownerreferences() = api::controller_ref(**made);
        server->put(claim);
        EXPECT_TRUE(co_await test::eventually([this] { return node_of("p") == "n1"; }));
        co_await scheduler->stop();
    });
}

TEST_F(DevicesTest, AnUnusedClaimThatIsElsewhereGetsOtherDevices) {
    test::on_loop(loop, [this]() -> base::Awaitable<void> {
        auto scheduler = make();
        put_devices({"n1", "n2"});
        put_claim("mine");
        auto claim = api::copy(*server->find<devices::ResourceClaim>("default/mine"));
        auto* allocation = claim->mutable_status()->mutable_allocation();
        auto* field =
            allocation->mutable_nodeselector()->add_nodeselectorterms()->add_matchfields();
        field->set_key("metadata.name");
        field->set_operator_("In");
        field->add_values("n1");
        server->put(claim);
        scheduler->start();
        auto p = pod_with("p", "mine");
        (*p->mutable_spec()->mutable_nodeselector())["kubernetes.io/hostname"] = "n2";
        (void)co_await client->create<Pod>(p);
        EXPECT_TRUE(co_await test::eventually([this] { return node_of("p") == "n2"; }));
        EXPECT_EQ(status_of("mine").allocation().devices().results(0).pool(), "n2");
        co_await scheduler->stop();
    });
}

TEST_F(DevicesTest, ASelectorErrorCountsOnlyWhenReachedAndThenForEveryNode) {
    test::on_loop(loop, [this]() -> base::Awaitable<void> {
        auto scheduler = make();
        put<devices::DeviceClass>(
            "gpu", R"({spec: {selectors: [{cel: {expression: "device.attributes['d'].fast"}}]}})");
        const std::string fast = "{name: fast, attributes: {fast: {bool: true}}}";
        for (const std::string name : {"n1", "n2"}) {
            server->put(node(name));
            put<devices::ResourceSlice>(
                name, "{spec: {driver: d, nodeName: " + name + ", pool: {name: " + name +
                          ", generation: 1, resourceSliceCount: 1}, devices: [" + fast +
                          (name == "n1" ? ", {name: no-attribute}]}}" : "]}}"));
        }
        scheduler->start();
        put_claim("first");
        auto first = pod_with("p", "first");
        (*first->mutable_spec()->mutable_nodeselector())["kubernetes.io/hostname"] = "n1";
        (void)co_await client->create<Pod>(first);
        EXPECT_TRUE(co_await test::eventually([this] { return node_of("p") == "n1"; }));
        put_claim("second");
        (void)co_await client->create<Pod>(pod_with("q", "second"));
        EXPECT_TRUE(co_await test::eventually([this] { return says("q", "CEL runtime error"); }));
        EXPECT_EQ(node_of("q"), "");
        co_await scheduler->stop();
    });
}

}  // namespace
