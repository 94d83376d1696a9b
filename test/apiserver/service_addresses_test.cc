// What services get for themselves alone, cluster IPs and node ports; and where masters reach them.

#include <fmt/format.h>

#include <set>

#include "apiserver/admission/admission.h"
#include "apiserver/external/service_address.h"
#include "test/apiserver/registry_fixture.h"

namespace apiserver {
namespace {

constexpr const char* kIp = "/registry/ipaddresses/10.96.7.7";
constexpr const char* kPort = "/registry/ranges/servicenodeports/30080";

TEST_F(RegistryTest, AServiceThatIsNotMadeLeavesTheAddressesOfOthersAlone) {
    const char* service =
        R"({"metadata":{"name":"a"},"spec":{"type":"NodePort","clusterIP":"10.96.7.7","ports":[{"port":1,"nodePort":30080}]}})";
    EXPECT_HAS(create("Service", service, true), "10.96.7.7");
    EXPECT_FALSE(holds(kIp) || holds(kPort));
    EXPECT_HAS(create("Service", service), "10.96.7.7");
    EXPECT_HAS(create("Service", service), "already allocated");
    create("Service", service, true);
    EXPECT_TRUE(holds(kIp) && holds(kPort));
    // What is held without being reserved becomes so.
    etcdserverpb::TxnRequest txn;
    txn.add_success()->mutable_request_delete_range()->set_key(kIp);
    EXPECT_TRUE(run(store_.txn(std::move(txn))));
    EXPECT_HAS(
        create(
            "Service",
            R"({"metadata":{"name":"a"},"spec":{"clusterIP":"10.96.7.7","ports":[{"port":1}]}})"),
        "already exists");
    EXPECT_TRUE(holds(kIp) && holds(kPort));
    const auto other = [](const char* spec) {
        return R"({"metadata":{"name":"b"},"spec":{"type":"NodePort",)" + std::string(spec) + "}}";
    };
    const auto same_ip = other(R"("clusterIP":"10.96.7.7","ports":[{"port":1}])");
    for (const bool dry_run : {true, false})
        EXPECT_HAS(create("Service", same_ip, dry_run), "provided IP is already allocated");
    EXPECT_HAS(create("Service", other(R"("ports":[{"port":1,"nodePort":30080}])")),
               "spec.ports[0].nodePort: Invalid value: 30080: provided port is already allocated");
    EXPECT_HAS(create("Service", other(R"("ports":[{"port":1,"nodePort":80}])")), "valid range");
    // Nothing is left of what was refused.
    const auto count = store_.keys().size();
    EXPECT_HAS(create("Service", other(R"("ports":[{"port":1,"name":"X"}])")), "is invalid");
    EXPECT_EQ(store_.keys().size(), count);
    EXPECT_EQ(remove("Service", "a"), "");
    EXPECT_FALSE(holds(kIp) || holds(kPort));
}

TEST_F(RegistryTest, AServiceKeepsItsNodePortWhileItsTypeHasOne) {
    create(
        "Service",
        R"({"metadata":{"name":"a"},"spec":{"type":"NodePort","ports":[{"port":1,"nodePort":30080}]}})");
    EXPECT_HAS(replace("Service", "a", R"({"spec":{"type":"NodePort","ports":[{"port":1}]}})"),
               R"("nodePort":30080)");
    const auto plain = replace(
        "Service", "a", R"({"spec":{"type":"ClusterIP","ports":[{"port":1,"nodePort":30080}]}})");
    EXPECT_HAS(plain, R"("clusterIP":"10.)");
    EXPECT_LACKS(plain, "nodePort");
    EXPECT_FALSE(holds(kPort));
    const auto external =
        replace("Service", "a", R"({"spec":{"type":"ExternalName","externalName":"x.y"}})");
    EXPECT_LACKS(external, "clusterIP");
    for (const auto& [key, kv] : store_.keys())
        EXPECT_FALSE(key.starts_with("/registry/ipaddresses/")) << key;
    const auto back =
        replace("Service", "a",
                R"({"spec":{"type":"ClusterIP","externalName":"x.y","ports":[{"port":1}]}})");
    EXPECT_HAS(back, R"("clusterIP":"10.)");
    EXPECT_LACKS(back, R"("externalName")");
}

// A finalizer holds the service back, not for ever its addresses.
TEST_F(RegistryTest, TheLastFinalizerGivesTheAddressesBack) {
    create(
        "Service",
        R"({"metadata":{"name":"a","finalizers":["x.y/z"]},"spec":{"clusterIP":"10.96.7.7","ports":[{"port":1}]}})");
    EXPECT_EQ(remove("Service", "a"), "");
    EXPECT_TRUE(holds(kIp));
    replace("Service", "a",
            R"({"spec":{"type":"NodePort","ports":[{"port":1,"nodePort":30080}]}})");
    EXPECT_FALSE(holds(kIp) || holds(kPort) || holds("/registry/services/specs/n/a"));
}

std::string service(const std::string& name, const std::string& more = "") {
    return R"({"metadata":{"name":")" + name + R"("},"spec":{)" + more +
           R"("ports":[{"port":1}]}})";
}

// Rule C879.
TEST_F(RegistryTest, ARangeGivesEachAddressOnceAndThenNone) {
    registry_.admission().service_ranges = *api::parse_ranges("10.5.0.8/29");
    EXPECT_HAS(create("Service", service("first", R"("clusterIP":"10.5.0.9",)")), "10.5.0.9");
    sync();
    for (int i = 0; i < 5; ++i) {
        EXPECT_HAS(create("Service", service("s" + std::to_string(i))), R"("clusterIP":"10.5.0.1)");
        sync();
    }
    for (int last = 9; last <= 14; ++last)
        EXPECT_TRUE(holds("/registry/ipaddresses/10.5.0." + std::to_string(last))) << last;
    EXPECT_HAS(create("Service", service("more")),
               "failed to allocate a serviceIP for Service \"more\": range is full");
    for (const char* outside : {"10.5.0.8", "10.5.0.15", "10.6.0.9"})
        EXPECT_HAS(
            create("Service", service("x", R"("clusterIP":")" + std::string(outside) + R"(",)")),
            "does not match the current range");
}

TEST_F(RegistryTest, AddressesComeFromTheServiceCidrsThatAreThere) {
    const auto range = [&](const char* name, const char* cidr, const char* ready) {
        etcdserverpb::TxnRequest txn;
        auto* put = txn.add_success()->mutable_request_put();
        put->set_key(fmt::format("/registry/servicecidrs/{}", name));
        put->set_value(fmt::format(
            R"({{"apiVersion":"networking.k8s.io/v1","kind":"ServiceCIDR","metadata":{{"name":"{}"}},)"
            R"("spec":{{"cidrs":["{}"]}},"status":{{"conditions":[{{"type":"Ready","status":"{}"}}]}}}})",
            name, cidr, ready));
        EXPECT_TRUE(run(store_.txn(std::move(txn))));
        sync();
    };
    range("closed", "10.7.0.0/24", "False");
    range("open", "10.8.0.0/24", "True");
    EXPECT_HAS(create("Service", service("a")), R"("clusterIP":"10.8.0.)");
    EXPECT_HAS(create("Service", service("b", R"("clusterIP":"10.7.0.9",)")), "does not match");
}

// Whoever has that address in truth would get what a webhook is sent.
TEST_F(RegistryTest, NothingIsSentToTheAddressesOfHollowPods) {
    const auto put = [&](const std::string& key, const std::string& text) {
        etcdserverpb::TxnRequest txn;
        txn.add_success()->mutable_request_put()->set_key("/registry/" + key);
        txn.mutable_success(0)->mutable_request_put()->set_value(text);
        EXPECT_TRUE(run(store_.txn(std::move(txn))));
    };
    const auto endpoint = [&](const char* name, const char* address, const char* node) {
        put(fmt::format("endpointslices/n/{}", name),
            fmt::format(
                R"({{"apiVersion":"discovery.k8s.io/v1","kind":"EndpointSlice","metadata":{{"name":"{}","namespace":"n",)"
                R"("labels":{{"kubernetes.io/service-name":"a"}}}},"addressType":"IPv4","ports":[{{"name":"","port":9443}}],)"
                R"("endpoints":[{{"addresses":["{}"],"nodeName":"{}"}}]}})",
                name, address, node));
        sync();
    };
    const auto reached = [&] {
        const auto at = address_of_service(caches_, "n", "a", 1);
        return at ? at->to_string() : at.error().message;
    };
    for (const auto& [name, provider] : {std::pair{"hollow", "hollow://hollow"}, {"real", "x://y"}})
        put(fmt::format("minions/{}", name),
            fmt::format(
                R"({{"apiVersion":"v1","kind":"Node","metadata":{{"name":"{}"}},"spec":{{"providerID":"{}"}}}})",
                name, provider));
    create("Service", service("a"));
    sync();
    EXPECT_EQ(reached(), "no endpoints available for service \"a\"");
    endpoint("first", "10.0.0.1", "hollow");
    EXPECT_EQ(reached(), "the pods of service \"a\" are simulated: nothing is listening");
    endpoint("second", "10.0.0.2", "real");
    for (int i = 0; i < 20; ++i)
        EXPECT_EQ(reached(), "10.0.0.2:9443");
}

TEST(ServiceRange, IsANetworkOfAUsualSize) {
    for (const char* wrong : {"", "10.0.0.0", "10.0.0.0/24,", "10.0.0.0/30",
                              "10.0.0.0/24,10.1.0.0/24", "fd00::/63", "10.0.0.0/x"})
        EXPECT_FALSE(api::parse_range(wrong)) << wrong;
    EXPECT_EQ(api::address_at(*api::parse_range("10.0.0.0/24"), 0), "10.0.0.1");
    EXPECT_EQ(api::address_at(*api::parse_range("fd00::/64,10.0.0.0/8"), 65535), "fd00::1:0");
}

TEST(ServiceRange, TheFirstAddressesAreTriedLast) {
    for (const std::uint32_t room : {6U, 14U, 254U, 65534U}) {
        Order order(room, 12345);
        std::set<std::uint32_t> told;
        const std::uint32_t first = *order.next();
        EXPECT_GE(first, room > 16 ? 16U : 0U);
        told.insert(first);
        while (const auto next = order.next())
            told.insert(*next);
        EXPECT_EQ(told.size(), room);
        EXPECT_EQ(*told.rbegin(), room - 1);
    }
}

}  // namespace
}  // namespace apiserver
