#include "controllers/network/load_balancer_plan.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

namespace controllers {
namespace {

class LoadBalancerPlan : public ::testing::Test {
  protected:
    // It is younger than the previous ones.
    api::core::Service& add(const std::string& name, int port) {
        auto service = std::make_shared<api::core::Service>();
        service->mutable_metadata()->set_name(name);
        service->mutable_metadata()->set_namespace_("shop");
        service->mutable_metadata()->mutable_creationtimestamp()->set_seconds(
            std::int64_t(services_.size()));
        service->mutable_spec()->set_type("LoadBalancer");
        service->mutable_spec()->add_ipfamilies("IPv4");
        add_port(*service, "TCP", port);
        services_[name] = service;
        return *service;
    }

    static void add_port(api::core::Service& service, const char* protocol, int number) {
        auto* port = service.mutable_spec()->add_ports();
        port->set_protocol(protocol);
        port->set_port(number);
    }

    // Stores the decisions, and returns the addresses of one Service, or else the reason.
    std::string outcome(const std::string& name) {
        std::vector<BalancedService> input;
        input.reserve(services_.size());
        for (const auto& [key, service] : services_)
            input.push_back({service, endpoint_nodes_});
        std::string out;
        for (const auto& decision : plan_load_balancers(input, nodes_, options_)) {
            auto* status = services_.at(decision.service->metadata().name())->mutable_status();
            *status->mutable_loadbalancer() = decision.status;
            status->clear_conditions();
            if (!decision.reason.empty()) {
                status->add_conditions()->set_type(api::kNodeAddressesCondition);
                status->mutable_conditions(0)->set_status(decision.reason == "Published" ? "True"
                                                                                         : "False");
            }
            if (decision.service->metadata().name() != name) continue;
            for (const auto& ingress : decision.status.ingress())
                out += (out.empty() ? "" : " ") + ingress.ip();
            if (out.empty()) out = decision.reason;
        }
        return out;
    }

    std::map<std::string, std::shared_ptr<api::core::Service>> services_;
    std::vector<BalancingNode> nodes_{{"b", {"192.0.2.2"}, true, {"TCP/22"}},
                                      {"a", {"192.0.2.1", "2001:db8::1"}, true, {"TCP/22"}}};
    std::set<std::string> endpoint_nodes_;
    LoadBalancerOptions options_{true, {6443}, {8472}, 30000, 32767};
};

TEST_F(LoadBalancerPlan, PublishesTheAddressesThatTheServiceCanUse) {
    auto* spec = add("web", 80).mutable_spec();
    EXPECT_EQ(outcome("web"), "192.0.2.1 192.0.2.2");
    spec->set_ipfamilies(0, "IPv6");
    EXPECT_EQ(outcome("web"), "2001:db8::1");
    spec->add_ipfamilies("IPv4");
    spec->set_loadbalancerip("192.0.2.2");
    EXPECT_EQ(outcome("web"), "192.0.2.2");
    spec->set_loadbalancerip("192.0.2.9");
    EXPECT_EQ(outcome("web"), "NoNode");
}

TEST_F(LoadBalancerPlan, KeepsAddressesWhenNoNodeIsBetter) {
    add("web", 80);
    endpoint_nodes_ = {"b"};
    EXPECT_EQ(outcome("web"), "192.0.2.2");
    nodes_[0].is_ready = false;
    EXPECT_EQ(outcome("web"), "192.0.2.1");
    nodes_[1].is_ready = false;
    endpoint_nodes_.clear();
    EXPECT_EQ(outcome("web"), "192.0.2.1 192.0.2.2");
}

TEST_F(LoadBalancerPlan, AnOlderServiceCannotTakeAPublishedPort) {
    auto& old = add("old", 81);
    add("new", 80);
    EXPECT_EQ(outcome("new"), "192.0.2.1 192.0.2.2");
    add_port(old, "UDP", 80);
    EXPECT_EQ(outcome("old"), "192.0.2.1 192.0.2.2");
    add_port(old, "TCP", 80);
    EXPECT_EQ(outcome("old"), "PortConflict");
    EXPECT_EQ(outcome("new"), "192.0.2.1 192.0.2.2");
}

TEST_F(LoadBalancerPlan, AddingAFreePortGivesUpNoOther) {
    auto& waiting = add("waiting", 81);
    auto& live = add("live", 80);
    outcome("live");
    waiting.mutable_spec()->mutable_ports(0)->set_port(80);
    EXPECT_EQ(outcome("waiting"), "PortConflict");
    add_port(live, "TCP", 443);
    EXPECT_EQ(outcome("live"), "192.0.2.1 192.0.2.2");
    EXPECT_EQ(outcome("waiting"), "PortConflict");
}

TEST_F(LoadBalancerPlan, WhoeverHadAPortFirstKeepsIt) {
    auto* external = add("external", 80).mutable_spec();
    external->set_type("ClusterIP");
    external->add_externalips("192.0.2.1");
    add("web", 80).mutable_spec()->add_externalips("192.0.2.2");
    EXPECT_EQ(outcome("web"), "192.0.2.2");
    external->add_externalips("192.0.2.2");
    nodes_[0].used_ports.insert("TCP/80");
    EXPECT_EQ(outcome("web"), "192.0.2.2");
}

TEST_F(LoadBalancerPlan, LeavesTheHostsAndTheClusterTheirPorts) {
    for (const int port : {22, 6443, 30000, 32767}) {
        add("web", port);
        EXPECT_EQ(outcome("web"), "PortConflict") << port;
    }
    add_port(add("web", 80), "UDP", 8472);
    EXPECT_EQ(outcome("web"), "PortConflict");
    add("web", 22);
    nodes_[0].used_ports.clear();
    EXPECT_EQ(outcome("web"), "192.0.2.2");
}

TEST_F(LoadBalancerPlan, WithdrawsOnlyItsOwnAddresses) {
    add("classy", 80).mutable_spec()->set_loadbalancerclass("example.com/other");
    add("own", 80);
    auto* taken = add("taken", 81).mutable_status()->mutable_loadbalancer();
    EXPECT_EQ(outcome("classy"), "");
    EXPECT_EQ(outcome("own"), "192.0.2.1 192.0.2.2");
    taken->Clear();
    taken->add_ingress()->set_ip("198.51.100.1");
    EXPECT_EQ(outcome("taken"), "198.51.100.1");
    options_.publishes = false;
    EXPECT_EQ(outcome("own"), "");
    EXPECT_EQ(outcome("taken"), "198.51.100.1");
}

TEST_F(LoadBalancerPlan, BoundsTheStatusInALargeCluster) {
    const auto& web = add("web", 80);
    for (int i = 0; i < 100; ++i)
        nodes_.push_back({fmt::format("n{}", i), {fmt::format("10.0.0.{}", i)}, true, {}});
    outcome("web");
    EXPECT_EQ(std::size_t(web.status().loadbalancer().ingress_size()), kMaxPublishedAddresses);
}

}  // namespace
}  // namespace controllers
