// Endpoints and their slices: of pods that services select, and of those that users wrote.

#include "controllers/network/endpoints.h"
#include "test/controllers/plans.h"

#include "api/proto/core_v1_service.pb.h"
#include "api/proto/discovery_v1.pb.h"
#include "api/quantity.h"
#include "api/status.h"
#include "base/metrics.h"
#include "controllers/network/endpoint_mirroring.h"
#include "controllers/network/topology_hints.h"
#include "test/controllers/fixture.h"

namespace {

using api::core::Endpoints;
using api::core::Pod;
using api::core::Service;
using api::discovery::EndpointSlice;
using test::pod;

class EndpointsTest : public test::Cluster {
  protected:
    std::shared_ptr<Service> service() const {
        auto out = std::make_shared<Service>();
        out->mutable_metadata()->set_namespace_("default");
        out->mutable_metadata()->set_name("web");
        (*out->mutable_spec()->mutable_selector())["app"] = "web";
        auto* port = out->mutable_spec()->add_ports();
        port->set_name("web");
        port->set_port(80);
        *port->mutable_targetport() = api::IntOrString();
        port->mutable_targetport()->set_type(1);
        port->mutable_targetport()->set_strval("http");
        return out;
    }
};

TEST_F(EndpointsTest, EndpointsFollowThePodsOfAService) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        std::vector<std::unique_ptr<api::Controller>> all;
        all.push_back(controllers::make_endpoints(loop_, client_, *informers_));
        all.push_back(controllers::make_endpointslice(loop_, client_, *informers_, *events_));
        co_await start(std::move(all));
        server_->put(service());
        auto slice_made = [this] { return server_->all<EndpointSlice>().size() == 1; };
        EXPECT_TRUE(co_await test::eventually(slice_made));
        server_->put(pod("a"));
        server_->put(pod("b"));
        set_ready(*server_->find<Pod>("default/a"));
        set_ready(*server_->find<Pod>("default/b"), false);
        auto there = [this] {
            const auto e = server_->find<Endpoints>("default/web");
            return e != nullptr && e->subsets_size() == 1 && e->subsets(0).addresses_size() == 1 &&
                   e->subsets(0).notreadyaddresses_size() == 1 &&
                   e->subsets(0).ports(0).port() == 8080 && e->subsets(0).ports(0).name() == "web";
        };
        EXPECT_TRUE(co_await test::eventually(there));
        auto sliced = [this] {
            const auto slices = server_->all<EndpointSlice>();
            return slices.size() == 1 && slices[0]->endpoints_size() == 2 &&
                   slices[0]->endpoints(0).conditions().ready() &&
                   !slices[0]->endpoints(1).conditions().ready() &&
                   slices[0]->ports(0).port() == 8080 &&
                   api::label(*slices[0], "kubernetes.io/service-name") == "web";
        };
        EXPECT_TRUE(co_await test::eventually(sliced));
        server_->erase(api::resource_of<Pod>(), "default/a");
        auto fewer = [this] {
            return server_->find<Endpoints>("default/web")->subsets(0).addresses().empty() &&
                   server_->all<EndpointSlice>()[0]->endpoints_size() == 1;
        };
        EXPECT_TRUE(co_await test::eventually(fewer));
        server_->erase(api::resource_of<Service>(), "default/web");
        auto gone = [this] {
            return server_->all<Endpoints>().empty() && server_->all<EndpointSlice>().empty();
        };
        EXPECT_TRUE(co_await test::eventually(gone));
        co_await stop();
    });
}

std::set<std::string> members(const EndpointSlice& slice) {
    std::set<std::string> out;
    for (const auto& endpoint : slice.endpoints())
        out.insert(endpoint.targetref().name());
    return out;
}

std::uint64_t batched_changes() {
    return base::metrics()
        .counter("coxswain_overload_actions_total", "", {{"action", "batch_syncs"}})
        .value();
}

TEST_F(EndpointsTest, ReadyPodsWaitOnlyUnderPressure) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        constexpr int kNodes = 2000;
        constexpr int kUnhurried = 30;
        constexpr int kPods = 100;
        for (int i = 0; i < kNodes; ++i) {
            auto node = std::make_shared<api::core::Node>();
            node->mutable_metadata()->set_name(fmt::format("n{}", i));
            server_->put(node);
        }
        for (int i = 0; i < kPods; ++i)
            server_->put(pod(fmt::format("p{}", i)));
        server_->put(service());
        co_await start(controllers::make_endpointslice(loop_, client_, *informers_, *events_));
        const auto all = pods();
        int wanted = 0;
        const auto is_published = [&] {
            const auto slices = server_->all<EndpointSlice>();
            return slices.size() == 1 && slices[0]->endpoints_size() == wanted;
        };
        const auto batched_before = batched_changes();
        while (wanted < kUnhurried) {
            set_ready(*all[wanted++]);
            EXPECT_TRUE(co_await test::eventually(is_published));
        }
        EXPECT_EQ(batched_changes(), batched_before);

        // These use up the burst.
        while (wanted < kPods - 10)
            set_ready(*all[wanted++]);
        (void)co_await base::sleep_for(base::Millis(50));
        const int writes_before = server_->count("update", "endpointslices");
        const auto began = std::chrono::steady_clock::now();
        while (wanted < kPods) {
            set_ready(*all[wanted++]);
            (void)co_await base::sleep_for(base::Millis(10));
        }
        server_->erase(api::resource_of<Pod>(), api::key_of(*all[0]));
        --wanted;
        EXPECT_TRUE(co_await test::eventually(is_published));
        EXPECT_GT(batched_changes(), batched_before);
        const auto periods = (std::chrono::steady_clock::now() - began) / base::Millis(kNodes);
        EXPECT_LE(server_->count("update", "endpointslices") - writes_before, periods + 3);
        co_await stop();
    });
}

TEST_F(EndpointsTest, ANodeWithManyPodsOfAServiceCausesNoPressure) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        for (int i = 0; i < 400; ++i)
            server_->put(pod(fmt::format("p{}", i), "n1"));
        set_ready(*pods()[0]);
        server_->put(service());
        co_await start(controllers::make_endpointslice(loop_, client_, *informers_, *events_));
        const auto batched_before = batched_changes();
        auto node = std::make_shared<api::core::Node>();
        node->mutable_metadata()->set_name("n1");
        (*node->mutable_metadata()->mutable_labels())["topology.kubernetes.io/zone"] = "a";
        server_->put(node);
        EXPECT_TRUE(co_await test::eventually([this] {
            const auto slices = server_->all<EndpointSlice>();
            return slices.size() == 1 && slices[0]->endpoints_size() == 1 &&
                   slices[0]->endpoints(0).zone() == "a";
        }));
        EXPECT_EQ(batched_changes(), batched_before);
        co_await stop();
    });
}

TEST_F(EndpointsTest, SlicesHoldAHundredEachAndKeepTheirMembers) {
    const auto zone_of = [](const std::string& node) { return "zone of " + node; };
    const auto ready = [](const std::string& name) {
        auto one = pod(name, "n1");
        one->mutable_status()->set_podip("10.0.0.1");
        return one;
    };
    controllers::PodList pods;
    for (int i = 0; i < 250; ++i)
        pods.push_back(ready("p" + std::to_string(i)));
    const auto first = controllers::slices_of(*service(), pods, {}, zone_of);
    ASSERT_EQ(first.size(), 3U);
    EXPECT_EQ(first[2].endpoints_size(), 50);
    EXPECT_EQ(first[0].ports(0).port(), 8080);
    EXPECT_EQ(first[0].endpoints(0).zone(), "zone of n1");
    controllers::SliceList current;
    for (const auto& slice : first)
        current.push_back(api::copy(slice));
    // One that comes first in the order of names, and one that goes.
    pods.insert(pods.begin(), ready("a"));
    pods.pop_back();
    auto moved = service();  // all get another port, where they are
    moved->mutable_spec()->mutable_ports(0)->set_name("other");
    for (const auto& service_now : {service(), moved}) {
        const auto next = controllers::slices_of(*service_now, pods, current, zone_of);
        ASSERT_EQ(next.size(), 3U);
        for (std::size_t i = 0; i < 3; ++i)
            for (const auto& name : members(first[i]))
                EXPECT_TRUE(members(next[i]).count(name) == 1 || name == "p249") << name;
        EXPECT_EQ(next[1].ports(0).name(), service_now->spec().ports(0).name());
    }
    // What is empty is there to be removed.
    const auto none = controllers::slices_of(*service(), {}, current, zone_of);
    EXPECT_EQ(none.size(), 3U);
    EXPECT_TRUE(none[0].endpoints().empty());
}

TEST_F(EndpointsTest, APodContributesItsAddressOfTheServicesFamily) {
    auto both = pod("both");
    both->mutable_status()->set_podip("2001:db8::2");
    both->mutable_status()->add_podips()->set_ip("2001:db8::2");
    auto ipv6_only = api::copy(*both);
    ipv6_only->mutable_metadata()->set_name("ipv6-only");
    both->mutable_status()->add_podips()->set_ip("192.0.2.2");
    const auto no_zone = [](const std::string&) { return std::string(); };
    const auto slices = controllers::slices_of(*service(), {both, ipv6_only}, {}, no_zone);
    ASSERT_EQ(slices.at(0).endpoints_size(), 1);
    EXPECT_EQ(slices[0].endpoints(0).addresses(0), "192.0.2.2");
    const auto found = controllers::subsets_of(*service(), {both, ipv6_only});
    ASSERT_EQ(found.subsets[0].notreadyaddresses_size(), 1);
    EXPECT_EQ(found.subsets[0].notreadyaddresses(0).ip(), "192.0.2.2");
    EXPECT_EQ(controllers::slices_of(*service(), {both, ipv6_only}, {}, no_zone, "IPv6")
                  .at(0)
                  .endpoints_size(),
              2);
}

TEST_F(EndpointsTest, AFailedWriteOfOneFamilyDoesNotHoldUpTheOther) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        auto dual = service();
        dual->mutable_spec()->add_ipfamilies("IPv4");
        dual->mutable_spec()->add_ipfamilies("IPv6");
        server_->put(dual);
        server_->reactor = [](const test::Call& call) -> std::optional<base::Error> {
            if (call.verb != "create" || call.resource != "endpointslices" ||
                api::as<EndpointSlice>(*call.object).addresstype() != "IPv4")
                return std::nullopt;
            return base::unavailable("injected failure");
        };
        co_await start(controllers::make_endpointslice(loop_, client_, *informers_, *events_));
        EXPECT_TRUE(
            co_await test::eventually([this] { return !server_->all<EndpointSlice>().empty(); }));
        co_await stop();
    });
}

TEST_F(EndpointsTest, SlicesOfATerminatingServiceFollowPodsAndNodes) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        auto held = service();
        held->mutable_metadata()->add_finalizers("example.com/hold");
        held->mutable_metadata()->mutable_creationtimestamp()->set_seconds(86400);
        server_->put(held);
        for (const std::string name : {"a", "b", "c"}) {
            server_->put(node(name));
            server_->put(pod(name, name));
            set_ready(*server_->find<Pod>("default/" + name));
        }
        co_await start(controllers::make_endpointslice(loop_, client_, *informers_, *events_));
        std::string wanted = "abc";
        auto reached = [&] {
            std::string names;
            for (const auto& slice : server_->all<EndpointSlice>())
                for (const auto& name : members(*slice))
                    names += name;
            return names == wanted;
        };
        EXPECT_TRUE(co_await test::eventually(reached));
        const auto trigger = [this] {
            return std::string(api::annotation(*server_->all<EndpointSlice>().at(0),
                                               "endpoints.kubernetes.io/last-change-trigger-time"));
        };
        EXPECT_EQ(trigger(), "1970-01-02T00:00:00Z");
        *held->mutable_metadata()->mutable_deletiontimestamp() = api::to_time(api::wall_now());
        server_->put(held);
        auto terminating = [this] {
            return api::is_deleting(*informers_->of<Service>().get("default/web"));
        };
        EXPECT_TRUE(co_await test::eventually(terminating));
        server_->erase(api::resource_of<Pod>(), "default/a");
        wanted = "bc";
        EXPECT_TRUE(co_await test::eventually(reached));
        EXPECT_EQ(trigger(), "");
        server_->erase(api::resource_of<api::core::Node>(), "b");
        wanted = "c";
        EXPECT_TRUE(co_await test::eventually(reached));
        co_await stop();
    });
}

TEST_F(EndpointsTest, HintsFollowTheCpuOfReadyWorkers) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        auto hinted = service();
        (*hinted->mutable_metadata()
              ->mutable_annotations())["service.kubernetes.io/topology-mode"] = "Auto";
        server_->put(hinted);
        const auto put_node = [this](const std::string& zone, bool is_ready, const char* role) {
            auto made = node(zone, is_ready);
            auto& labels = *made->mutable_metadata()->mutable_labels();
            labels["topology.kubernetes.io/zone"] = zone;
            labels[std::string("node-role.kubernetes.io/") + role] = "";
            (*made->mutable_status()->mutable_allocatable())["cpu"].set_string("4");
            server_->put(made);
        };
        put_node("a", true, "worker");
        put_node("b", true, "worker");
        put_node("c", true, "control-plane");
        put_node("d", false, "worker");
        for (const std::string name : {"p", "q", "r", "s"}) {
            server_->put(pod(name, "a"));
            set_ready(*server_->find<Pod>("default/" + name));
        }
        co_await start(controllers::make_endpointslice(loop_, client_, *informers_, *events_));
        std::string wanted = "aabb";
        auto reached = [&] {
            std::string zones;
            for (const auto& slice : server_->all<EndpointSlice>())
                for (const auto& endpoint : slice->endpoints())
                    for (const auto& zone : endpoint.hints().forzones())
                        zones += zone.name();
            std::ranges::sort(zones);
            return zones == wanted;
        };
        EXPECT_TRUE(co_await test::eventually(reached));
        put_node("b", false, "worker");
        wanted = "";
        EXPECT_TRUE(co_await test::eventually(reached));
        co_await stop();
    });
}

TEST(TopologyHints, ZonesGetEndpointsInProportionToTheirCpu) {
    struct Case {
        controllers::ZoneShares shares;
        std::string zones;  // a letter for each ready endpoint
        const char* outcome;
    };
    const controllers::ZoneShares halves{{"a", 0.5}, {"b", 0.5}};
    const Case cases[] = {
        {halves, "abab", "abab"},
        {halves, "aaaa", "bbaa"},
        {halves, "aaaabbb", "aaaabbb"},
        {{{"a", 0.75}, {"b", 0.25}}, "abbb", "aaab"},
        {halves, "a", "Insufficient number of endpoints (1 endpoints, 2 zones)"},
        {halves, "aab", "Unable to allocate minimum"},
        {halves, "ab -", "One or more endpoints do not have a zone"},
        {{}, "ab", "Insufficient Node information"},
    };
    for (const auto& c : cases) {
        std::vector<EndpointSlice> slices(1);
        for (const char zone : c.zones) {
            auto* endpoint = slices[0].add_endpoints();
            endpoint->mutable_conditions()->set_ready(true);
            if (std::isalpha(zone) != 0) endpoint->set_zone(std::string(1, zone));
        }
        const auto hinted = controllers::add_topology_hints(c.shares, &slices);
        std::string outcome = hinted ? "" : hinted.error().message;
        for (const auto& endpoint : slices[0].endpoints()) {
            EXPECT_EQ(endpoint.has_hints(), hinted.has_value()) << c.zones;
            if (endpoint.has_hints()) outcome += endpoint.hints().forzones(0).name();
        }
        EXPECT_TRUE(outcome.starts_with(c.outcome)) << c.zones << ": " << outcome;
    }
}

TEST_F(EndpointsTest, EndpointsHoldAThousandReadyOnesFirst) {
    controllers::PodList pods;
    for (int i = 0; i < 1200; ++i) {
        auto one = pod("p" + std::to_string(i));
        one->mutable_status()->set_podip("10.0.0.1");
        auto* ready = one->mutable_status()->add_conditions();
        ready->set_type("Ready");
        ready->set_status(i >= 300 ? "True" : "False");
        pods.push_back(one);
    }
    const auto found = controllers::subsets_of(*service(), pods);
    EXPECT_TRUE(found.truncated);
    EXPECT_EQ(found.subsets[0].addresses_size(), 900);
    EXPECT_EQ(found.subsets[0].notreadyaddresses_size(), 100);
}

TEST_F(EndpointsTest, EndpointsThatAUserWroteGoWithTheirService) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await start(controllers::make_endpoints(loop_, client_, *informers_));
        const auto by_hand = [](const char* name) {
            auto out = std::make_shared<Endpoints>();
            out->mutable_metadata()->set_namespace_("default");
            out->mutable_metadata()->set_name(name);
            return out;
        };
        auto plain = service();
        plain->mutable_spec()->clear_selector();
        server_->put(by_hand("lock"));
        server_->put(by_hand("web"));
        server_->put(plain);
        auto seen = [this] {
            return informers_->of<Service>().get("default/web") &&
                   informers_->of<Endpoints>().get("default/web");
        };
        EXPECT_TRUE(co_await test::eventually(seen));
        server_->erase(api::resource_of<Service>(), "default/web");
        auto gone = [this] { return server_->find<Endpoints>("default/web") == nullptr; };
        EXPECT_TRUE(co_await test::eventually(gone));
        EXPECT_NE(server_->find<Endpoints>("default/lock"), nullptr);
        co_await stop();
    });
}

TEST_F(EndpointsTest, EndpointsOfAServiceWithoutSelectorAreMirrored) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await start(controllers::make_endpoint_mirroring(loop_, client_, *informers_, *events_));
        auto plain = service();
        plain->mutable_spec()->clear_selector();
        server_->put(plain);
        Endpoints by_hand;
        by_hand.mutable_metadata()->set_namespace_("default");
        by_hand.mutable_metadata()->set_name("web");
        (*by_hand.mutable_metadata()->mutable_labels())["team"] = "a";
        auto* subset = by_hand.add_subsets();
        subset->add_addresses()->set_ip("192.0.2.1");
        subset->add_notreadyaddresses()->set_ip("192.0.2.2");
        subset->add_addresses()->set_ip("2001:db8::1");
        subset->add_ports()->set_port(5432);
        server_->put(api::copy(by_hand));
        const auto slice = [this](const char* type) {
            for (const auto& one : server_->all<EndpointSlice>())
                if (one->addresstype() == type) return one;
            return api::Ptr<EndpointSlice>();
        };
        auto both = [&slice] { return slice("IPv4") && slice("IPv6"); };
        EXPECT_TRUE(co_await test::eventually(both));
        const auto made = slice("IPv4");
        EXPECT_EQ(made->endpoints_size(), 2);
        EXPECT_TRUE(made->endpoints(0).conditions().ready());
        EXPECT_FALSE(made->endpoints(1).conditions().ready());
        EXPECT_EQ(made->ports(0).port(), 5432);
        EXPECT_EQ(api::label(*made, "kubernetes.io/service-name"), "web");
        EXPECT_EQ(api::label(*made, "team"), "a");
        EXPECT_EQ(api::controller_of(*made)->kind(), "Endpoints");

        by_hand.mutable_subsets(0)->mutable_addresses()->RemoveLast();
        server_->put(api::copy(by_hand));
        auto one_left = [this] { return server_->all<EndpointSlice>().size() == 1; };
        EXPECT_TRUE(co_await test::eventually(one_left));
        EXPECT_EQ(slice("IPv4")->metadata().uid(), made->metadata().uid());
        (*by_hand.mutable_metadata()->mutable_labels())["endpointslice.kubernetes.io/skip-mirror"] =
            "true";
        server_->put(api::copy(by_hand));
        auto none = [this] { return server_->all<EndpointSlice>().empty(); };
        EXPECT_TRUE(co_await test::eventually(none));
        co_await stop();
    });
}

TEST(EndpointSets, AHeadlessServiceWithoutFamiliesFollowsItsPods) {
    const auto service = controllers_test::parse<Service>("{spec: {clusterIP: None}}");
    EXPECT_EQ(controllers::address_types_of(*service).size(), 2U);
    for (const std::string ip : {"10.0.0.1", "fd00::1"}) {
        const auto pod = controllers_test::parse<Pod>("{status: {podIP: '" + ip + "'}}");
        EXPECT_FALSE(controllers::subsets_of(*service, {pod}).subsets.empty()) << ip;
    }
}

TEST(EndpointMirroring, MergesSubsets) {
    // One "ports=addresses" for each slice; "!" marks an address that is not ready.
    const auto mirrored = [](const std::string& subsets) {
        const auto endpoints = controllers_test::parse<Endpoints>("{subsets: [" + subsets + "]}");
        std::string out;
        for (const auto& slice : controllers::mirrored_slices(*endpoints).slices) {
            for (const auto& port : slice.ports())
                out += std::to_string(port.port()) + ",";
            out += "=";
            for (const auto& one : slice.endpoints())
                out += one.addresses(0) + (one.conditions().ready() ? " " : "! ");
        }
        return out;
    };
    const std::string a80 = "{addresses: [{ip: 10.0.0.1}], ports: [{port: 80}]}, ";
    EXPECT_EQ(mirrored(a80 + "{addresses: [{ip: 10.0.0.2}], ports: [{port: 80}]}"),
              "80,=10.0.0.1 10.0.0.2 ");
    EXPECT_EQ(mirrored(a80 + "{addresses: [{ip: 10.0.0.1}], ports: [{port: 81}]}"),
              "80,81,=10.0.0.1 ");
    EXPECT_EQ(mirrored(a80 + "{notReadyAddresses: [{ip: 10.0.0.1}], ports: [{port: 80}]}"),
              "80,=10.0.0.1! ");
    EXPECT_EQ(mirrored(a80 + "{addresses: [{ip: 10.0.0.2}]}"), "80,=10.0.0.1 =10.0.0.2 ");
    EXPECT_EQ(mirrored("{addresses: [{ip: '2001:DB8:0::1'}, {ip: nonsense}]}"), "=2001:db8::1 ");
}

TEST(EndpointMirroring, CountsTheAddressesOverTheLimit) {
    Endpoints endpoints;
    auto* subset = endpoints.add_subsets();
    subset->add_notreadyaddresses()->set_ip("10.0.0.1");
    for (int i = 0; i < controllers::kMaxMirroredEndpoints; ++i)
        subset->add_addresses()->set_ip(fmt::format("2001:db8::{}", i));
    const auto mirrored = controllers::mirrored_slices(endpoints);
    ASSERT_EQ(mirrored.slices.size(), 1U);
    EXPECT_EQ(mirrored.slices[0].addresstype(), "IPv6");
    EXPECT_EQ(mirrored.over_limit, 1);
}

TEST(EndpointMirroring, DoesNotRepeatManyAddressesForManyPorts) {
    Endpoints endpoints;
    endpoints.add_subsets();
    for (int i = 1; i <= 500; ++i) {
        endpoints.mutable_subsets(0)->add_addresses()->set_ip(fmt::format("2001:db8::{}", i));
        endpoints.mutable_subsets(0)->add_ports()->set_port(i);
        auto* small = endpoints.add_subsets();
        small->add_addresses()->set_ip(fmt::format("2001:db8::1:{}", i));
        small->add_ports()->set_port(i);
    }
    int mirrored = 0;
    for (const auto& slice : controllers::mirrored_slices(endpoints).slices)
        mirrored += slice.endpoints_size();
    EXPECT_EQ(mirrored, 1000);
}

}  // namespace
