// Cluster IPs and node ports when the Services and the allocation keys disagree.

#include "apiserver/admission/service_repair.h"

#include "api/codec/envelope.h"
#include "api/proto/core_v1_other.pb.h"
#include "test/apiserver/registry_fixture.h"

namespace apiserver {
namespace {

class ServiceRepairTest : public RegistryTest {
  protected:
    static constexpr const char* kService = "/registry/services/specs/n/old";
    static constexpr const char* kAddress = "/registry/ipaddresses/10.96.7.7";
    static constexpr const char* kNodePort = "/registry/ranges/servicenodeports/30080";
    static constexpr const char* kSpec =
        R"("type":"NodePort","clusterIP":"10.96.7.7","clusterIPs":["10.96.7.7"],)"
        R"("ports":[{"port":1,"nodePort":30080}])";

    static std::string service_json(const std::string& name, const std::string& spec) {
        return R"({"apiVersion":"v1","kind":"Service","metadata":{"namespace":"n","name":")" +
               name + R"("},"spec":{)" + spec + "}}";
    }
    // As another API server would have stored it, without our keys.
    void import(const std::string& spec) {
        store_.set(kService, service_json("old", spec));
        sync();
    }
    void repair_at(std::chrono::seconds time) {
        EXPECT_TRUE(run(repair_.repair(base::SteadyTime() + time)));
    }

    ServiceRepair repair_{registry_};
};

TEST_F(ServiceRepairTest, WhatAServiceUsesIsTakenEvenWithoutItsKey) {
    import(kSpec);
    const auto same_ip = service_json("a", R"("clusterIP":"10.96.7.7","ports":[{"port":1}])");
    EXPECT_HAS(create("Service", same_ip), "provided IP is already allocated");
    EXPECT_HAS(
        create("Service",
               service_json("a", R"("type":"NodePort","ports":[{"port":1,"nodePort":30080}])")),
        "provided port is already allocated");
    // The cache still has the deleted Service.
    store_.erase(kService);
    EXPECT_HAS(create("Service", same_ip), R"("clusterIP":"10.96.7.7")");
}

TEST_F(ServiceRepairTest, AFailedReservationFreesThePortInKubeApiserversBitmap) {
    api::core::RangeAllocation bitmap;
    bitmap.set_range("30000-32767");
    store_.set("/registry/ranges/servicenodeports",
               api::encode_envelope({"v1", "RangeAllocation"}, bitmap));
    store_.set("/registry/masterleases/192.0.2.1", "kube-apiserver");
    store_.failing_key = kNodePort;
    EXPECT_HAS(create("Service", service_json("a", kSpec)), "injected failure");
    store_.failing_key.clear();
    EXPECT_HAS(create("Service", service_json("a", kSpec)), R"("nodePort":30080)");
}

TEST_F(ServiceRepairTest, RestoresMissingAndWrongKeysOnce) {
    import(kSpec);
    store_.set(kNodePort, "n/another");
    repair_at({});
    ASSERT_TRUE(holds(kAddress));
    EXPECT_EQ(store_.keys().at(kNodePort).value(), "n/old");
    const auto revision = store_.revision();
    repair_at({});  // with a stale cache, like a second API server
    sync();
    repair_at(2 * ServiceRepair::kLeakGrace);
    EXPECT_EQ(store_.revision(), revision);
}

TEST_F(ServiceRepairTest, RestoresNothingForAServiceThatIsGone) {
    import(kSpec);
    store_.erase(kService);
    repair_at({});
    EXPECT_FALSE(holds(kAddress) || holds(kNodePort));
}

TEST_F(ServiceRepairTest, FreesLeakedKeysAfterTheGracePeriod) {
    create("Service", service_json("old", kSpec));
    store_.erase(kService);
    const char* foreign = "/registry/ipaddresses/10.96.8.8";
    store_.set(
        foreign,
        R"({"apiVersion":"networking.k8s.io/v1","kind":"IPAddress","metadata":{"name":"10.96.8.8"}})");
    sync();
    repair_at({});
    repair_at(ServiceRepair::kLeakGrace - std::chrono::seconds(1));
    EXPECT_TRUE(holds(kAddress) && holds(kNodePort));
    store_.set(kNodePort, "n/being-created");
    repair_at(ServiceRepair::kLeakGrace);
    EXPECT_FALSE(holds(kAddress));
    EXPECT_TRUE(holds(kNodePort)) << "a new reservation has its own grace period";
    repair_at(2 * ServiceRepair::kLeakGrace);
    EXPECT_FALSE(holds(kNodePort));
    EXPECT_TRUE(holds(foreign));
}

TEST_F(ServiceRepairTest, KeepsTheKeysOfAServiceThatTheCacheLacks) {
    create("Service", service_json("old", kSpec));
    store_.erase(kService);
    sync();
    store_.set(kService, "k8s:enc:aescbc:v1:key:…");
    repair_at({});
    repair_at(2 * ServiceRepair::kLeakGrace);
    EXPECT_TRUE(holds(kAddress) && holds(kNodePort));
}

TEST_F(ServiceRepairTest, AnUpdateKeepsAllocationsThatCouldNotBeMadeHere) {
    const std::string spec =
        R"("type":"NodePort","selector":{"a":"b"},"clusterIP":"10.96.7.7",)"
        R"("clusterIPs":["10.96.7.7","fd00::7"],"ipFamilies":["IPv4","IPv6"],)"
        R"("ipFamilyPolicy":"RequireDualStack","ports":[{"port":1,"nodePort":)";
    import(spec + "443}]");
    repair_at({});
    EXPECT_TRUE(holds("/registry/ipaddresses/fd00::7"));
    EXPECT_HAS(replace("Service", "old", service_json("old", spec + R"(443,"name":"x"}])")),
               R"("name":"x")");
    EXPECT_HAS(replace("Service", "old", service_json("old", spec + "444}]")), "valid range");
    EXPECT_EQ(remove("Service", "old"), "");
    EXPECT_FALSE(holds("/registry/ipaddresses/fd00::7"));
}

}  // namespace
}  // namespace apiserver
