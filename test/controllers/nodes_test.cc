// Ranges of addresses for nodes, how long kubelets may cache, and the tokens by which nodes join.

#include "api/proto/core_v1_service.pb.h"
#include "controllers/auth/bootstrap_tokens.h"
#include "controllers/network/address_blocks.h"
#include "controllers/network/node_ranges.h"
#include "controllers/network/service_ranges.h"
#include "test/controllers/live_cluster.h"
#include "test/controllers/plans.h"

namespace {

using api::core::ConfigMap;
using api::core::Node;
using api::core::Secret;
using controllers::AddressBlocks;
using controllers_test::kNow;
using controllers_test::parse;

TEST(AddressBlocks, AreGivenOneAfterTheOther) {
    auto blocks = *AddressBlocks::make("10.244.0.0/22", 24);
    EXPECT_EQ(blocks.give(), "10.244.0.0/24");
    blocks.take("10.244.1.0/24");
    EXPECT_EQ(blocks.give(), "10.244.2.0/24");
    blocks.free("10.244.0.0/24");
    EXPECT_EQ(blocks.give(), "10.244.3.0/24") << "one that was given back comes last";
    EXPECT_EQ(blocks.give(), "10.244.0.0/24");
    EXPECT_EQ(blocks.give(), std::nullopt);
}

TEST(AddressBlocks, KnowWhatOverlaps) {
    const auto left = [](const char* cidr, int length, const char* taken) {
        auto blocks = *AddressBlocks::make(cidr, length);
        blocks.take(taken);
        return blocks.count_free();
    };
    EXPECT_EQ(left("10.0.0.0/16", 24, "10.0.8.0/21"), 248u);
    EXPECT_EQ(left("10.0.0.0/16", 24, "10.0.8.9/32"), 255u);
    EXPECT_EQ(left("10.0.0.0/16", 24, "10.0.0.0/8"), 0u);
    EXPECT_EQ(left("10.0.0.0/16", 24, "10.1.0.0/24"), 256u);
    EXPECT_EQ(left("10.0.0.0/16", 24, "fd00::/8"), 256u);
    EXPECT_EQ(left("10.0.0.0/16", 24, "nonsense"), 256u);
    EXPECT_EQ(left("fd00:1::/56", 64, "fd00:1:0:4::/64"), 255u);
    auto v6 = *AddressBlocks::make("fd00:1::/56", 64);
    v6.give();
    EXPECT_EQ(v6.give(), "fd00:1:0:1::/64");
    EXPECT_EQ(AddressBlocks::make("10.0.0.0/8", 30).error().message,
              "10.0.0.0/8 would hold more than 2^16 node CIDRs of size /30");
    EXPECT_EQ(AddressBlocks::make("10.0.0.0/24", 20).error().message,
              "10.0.0.0/24 cannot be divided into node CIDRs of size /20");
    EXPECT_FALSE(AddressBlocks::make("10.0.0.0", 24));
}

TEST(NodeRanges, AreWhatTheFlagsSay) {
    struct Case {
        controllers::NodeRangeFlags ranges;
        const char* wanted;  // free blocks of each range, or the error
    };
    const std::string rule =
        "--allocate-node-cidrs requires --cluster-cidr with one CIDR, or one per IP family";
    const Case kCases[] = {
        {{.cidrs = {"10.0.0.0/16"}, .services = "10.96.0.0/12"}, "256"},
        // Services' addresses are no pod's.
        {{.cidrs = {"10.96.0.0/16"}, .services = "10.96.0.0/20"}, "240"},
        {{.cidrs = {"10.0.0.0/16", "fd00::/56"}, .mask_v4 = 20, .services = ""}, "16 256"},
        {{.cidrs = {"10.96.0.0/16", "fd00::/56"}, .services = "fd00::/112,10.96.0.0/20"},
         "240 255"},
        {{.cidrs = {}, .services = ""}, rule.c_str()},
        {{.cidrs = {"10.0.0.0/16", "10.1.0.0/16"}, .services = ""}, rule.c_str()},
        {{.cidrs = {"10.0.0.0/24"}, .mask_v4 = 20, .services = ""},
         "--cluster-cidr: 10.0.0.0/24 cannot be divided into node CIDRs of size /20"}};
    for (const auto& c : kCases) {
        const auto blocks = controllers::node_blocks(c.ranges);
        std::string got = blocks ? "" : blocks.error().message;
        if (blocks)
            for (const auto& one : *blocks)
                got += (got.empty() ? "" : " ") + std::to_string(one.count_free());
        EXPECT_EQ(got, c.wanted);
    }
}

// Whether the range 10.0.0.0/24, which is deleted, may go.
bool may_go(std::initializer_list<const char*> others, std::initializer_list<const char*> used) {
    const auto range = [](const std::string& name, const std::string& cidr) {
        auto out = std::make_shared<controllers::ServiceRange>();
        out->mutable_metadata()->set_name(name);
        out->mutable_spec()->add_cidrs(cidr);
        return out;
    };
    const auto own = range("own", "10.0.0.0/24");
    std::vector<api::Ptr<controllers::ServiceRange>> all{own};
    for (const char* cidr : others)
        all.push_back(range(cidr, cidr));
    std::vector<api::Ptr<api::networking::IPAddress>> addresses;
    for (const char* ip : used) {
        auto address = std::make_shared<api::networking::IPAddress>();
        address->mutable_metadata()->set_name(ip);
        addresses.push_back(std::move(address));
    }
    return controllers::is_dispensable(*own, all, addresses);
}

TEST(ServiceRanges, StayWhileOnlyTheyHoldAnAddress) {
    EXPECT_TRUE(may_go({}, {}));
    EXPECT_TRUE(may_go({}, {"10.0.1.5", "fd00::5"}));
    EXPECT_FALSE(may_go({}, {"10.0.0.5"}));
    EXPECT_TRUE(may_go({"10.0.0.0/16"}, {"10.0.0.5"}));
    EXPECT_TRUE(may_go({"10.0.0.0/28"}, {"10.0.0.5"})) << "a part that has the address";
    EXPECT_FALSE(may_go({"10.0.0.0/28"}, {"10.0.0.5", "10.0.0.200"}));
}

TEST(NodeTtl, GrowsWithTheClusterAndShrinksLater) {
    const auto told = [](std::initializer_list<std::size_t> sizes) {
        std::string out;
        int now = -1;
        for (const std::size_t size : sizes)
            out += std::to_string(now = controllers::cache_seconds(size, now)) + " ";
        return out;
    };
    EXPECT_EQ(told({1, 100, 101, 95, 89, 95}), "0 0 15 15 0 0 ");
    EXPECT_EQ(told({5000, 1850, 1799, 899, 449, 3}), "300 300 60 30 15 0 ");
}

TEST(BootstrapTokens, SignWhatAnybodyMayRead) {
    const auto token = [](const char* id, const char* more) {
        return parse<Secret>(
            std::string("{type: bootstrap.kubernetes.io/token, metadata: {name: bootstrap-token-") +
            id +
            "}, data: {token-id: YWJjZGVm, token-secret: MDEyMzQ1Njc4OWFiY2RlZg==, "
            "usage-bootstrap-signing: dHJ1ZQ==" +
            more + "}}");
    };
    const auto info =
        parse<ConfigMap>("{data: {kubeconfig: hello, jws-kubeconfig-oldone: x, other: z}}");
    const auto now = controllers::signed_info(*info, {token("abcdef", "")}, kNow);
    // By openssl: an HMAC with the token's secret over header and payload.
    const std::map<std::string, std::string> wanted{
        {"kubeconfig", "hello"},
        {"other", "z"},
        {"jws-kubeconfig-abcdef",
         "eyJhbGciOiJIUzI1NiIsImtpZCI6ImFiY2RlZiJ9..MxsnbCjBaYzcbNIFa06F-wuF9LX26rhMlrL4zA1511s"}};
    EXPECT_EQ(now, wanted);
    EXPECT_EQ(controllers::signed_info(*info, {token("zzzzzz", "")}, kNow).size(), 2u)
        << "its name says another id";
    // 2000-01-01T00:00:00Z
    const auto old = token("abcdef", ", expiration: MjAwMC0wMS0wMVQwMDowMDowMFo=");
    EXPECT_EQ(controllers::signed_info(*info, {old}, kNow).size(), 2u);
}

class NodeRangesTest : public test::LiveCluster {};

TEST_F(NodeRangesTest, NodesGetRangesAndGiveThemBack) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        std::vector<AddressBlocks> blocks{*AddressBlocks::make("10.244.0.0/23", 24),
                                          *AddressBlocks::make("fd00::/63", 64)};
        std::vector<std::unique_ptr<api::Controller>> all;
        all.push_back(controllers::make_node_ranges(loop_, client_, *informers_, *events_,
                                                    std::move(blocks)));
        all.push_back(controllers::make_node_ttl(loop_, client_, *informers_));
        co_await start(std::move(all));
        for (const char* name : {"a", "b", "c"}) {
            co_await create(std::string("{apiVersion: v1, kind: Node, metadata: {name: ") + name +
                            "}}");
        }
        const auto range = [this](const char* name) {
            const auto node = find<Node>(name);
            return node == nullptr || node->spec().podcidrs_size() != 2
                       ? ""
                       : node->spec().podcidr() + " " + node->spec().podcidrs(1);
        };
        EXPECT_TRUE(co_await test::eventually(
            [&range] { return !range("a").empty() && !range("b").empty(); }));
        EXPECT_NE(range("a"), range("b"));
        EXPECT_EQ(range("c"), "");
        EXPECT_TRUE(co_await test::eventually([this] {
            const auto told = events_of("c");
            return !told.empty() &&
                   told[0] == "CIDRNotAvailable: Node c status is now: CIDRNotAvailable";
        }));
        const std::string free = range("a");
        EXPECT_TRUE(co_await client_->remove<Node>("", "a"));
        EXPECT_TRUE(co_await test::eventually([&] { return range("c") == free; }));
        EXPECT_EQ(api::annotation(*find<Node>("b"), "node.alpha.kubernetes.io/ttl"), "0");
        co_await stop();
    });
}

class ServiceRangesTest : public test::LiveCluster {};

TEST_F(ServiceRangesTest, OneThatIsDeletedStaysUntilItsAddressesAreGone) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        std::vector<std::unique_ptr<api::Controller>> all;
        all.push_back(
            controllers::make_service_ranges(loop_, client_, *informers_, base::Millis(1)));
        co_await start(std::move(all));
        co_await create(
            "{apiVersion: networking.k8s.io/v1, kind: ServiceCIDR, metadata: {name: more}, spec: "
            "{cidrs: [10.9.0.0/24]}}");
        co_await create(
            "{apiVersion: v1, kind: Service, metadata: {name: s, namespace: default}, spec: "
            "{clusterIP: 10.9.0.7, ports: [{port: 80}]}}");
        const auto ready = [this] {
            const auto range = find<controllers::ServiceRange>("more");
            return range == nullptr || range->status().conditions().empty()
                       ? ""
                       : range->status().conditions(0).status();
        };
        EXPECT_TRUE(co_await test::eventually([&ready] { return ready() == "True"; }));
        EXPECT_TRUE(co_await client_->remove<controllers::ServiceRange>("", "more"));
        EXPECT_TRUE(co_await test::eventually([&ready] { return ready() == "False"; }));
        co_await change<api::core::Service>("default/s", [](api::core::Service* s) {
            s->mutable_spec()->mutable_ports(0)->set_port(81);
        });
        EXPECT_TRUE(co_await client_->remove<api::core::Service>("default", "s"));
        EXPECT_TRUE(co_await test::eventually(
            [this] { return find<controllers::ServiceRange>("more") == nullptr; }));
        co_await stop();
    });
}

}  // namespace
