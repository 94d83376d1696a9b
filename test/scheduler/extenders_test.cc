// The scheduler with extenders: a server of the test's own.

#include "scheduler/extenders.h"

#include <boost/json.hpp>

#include "api/codec/json.h"
#include "base/bytes.h"
#include "net/pki.h"
#include "net/server.h"
#include "test/scheduler/fixture.h"

namespace {

using api::core::Pod;
using test::node;
using test::pod;
namespace json = boost::json;

// Answers by the verb, and keeps what it was asked.
struct OtherServer {
    OtherServer(base::Loop& loop, std::optional<net::ServerTls> tls) {
        net::ServerOptions options;
        options.tls = std::move(tls);
        net::ServerHandlers handlers;
        handlers.on_exchange = [this](std::shared_ptr<net::Exchange> e) { return answer(e); };
        server = std::make_unique<net::Server>(loop, std::move(options), std::move(handlers));
        port = server->listen().value();
    }
    base::Awaitable<void> answer(std::shared_ptr<net::Exchange> e) {
        const std::string path(e->request().path());
        const auto body = co_await e->read_body(1 << 20);
        const auto question = api::parse_json(body.value()).value();
        asked[path].push_back(question);
        const auto it = answers.find(path);
        if (it == answers.end())
            e->respond(net::Response::of(500, "no"));
        else
            e->respond(net::Response::of(200, it->second(question), "application/json"));
    }

    std::unique_ptr<net::Server> server;
    std::uint16_t port = 0;
    std::map<std::string, std::vector<json::value>> asked;
    std::map<std::string, std::function<std::string(const json::value&)>> answers;
};

class ExtendersTest : public test::SchedulerFixture {
  protected:
    // `extender`: its fields, but for the URL, in YAML.
    void start(const std::string& extender, std::optional<net::ServerTls> tls = {}) {
        const std::string scheme = tls ? "https" : "http";
        other = std::make_unique<OtherServer>(loop, std::move(tls));
        const auto read = scheduler::read_configuration(fmt::format(
            "{{apiVersion: kubescheduler.config.k8s.io/v1, kind: KubeSchedulerConfiguration, "
            "extenders: [{{urlPrefix: '{}://localhost:{}/x/', {}}}]}}",
            scheme, other->port, extender));
        ASSERT_TRUE(read) << read.error().message;
        running = make(*read);
        running->start();
    }
    base::Awaitable<void> stop() {
        co_await running->stop();
        co_await other->server->stop(base::Millis(0));
        running.reset();
        other.reset();
    }
    // Of why it has no node.
    std::string said(const std::string& name) const {
        const auto found = server->find<Pod>("default/" + name);
        if (found->status().conditions().empty()) return "";
        const auto& condition = found->status().conditions(0);
        return condition.reason() + ": " + condition.message();
    }

    std::unique_ptr<OtherServer> other;
    std::unique_ptr<scheduler::Scheduler> running;
};

TEST_F(ExtendersTest, FilterAndScoreNodesWhoseNamesTheyGet) {
    test::on_loop(loop, [this]() -> base::Awaitable<void> {
        for (const char* name : {"n1", "n2", "n3"})
            server->put(node(name));
        server->put(node("small", "1"));
        start("filterVerb: filter, prioritizeVerb: score, weight: 5, nodeCacheCapable: true");
        other->answers["/x/filter"] = [](const auto&) {
            return R"({"nodenames": ["n2", "n3"], "failedNodes": {"n1": "too hot"}})";
        };
        other->answers["/x/score"] = [](const auto&) {
            return R"([{"Host": "n2", "Score": 1}, {"Host": "n3", "Score": 9}])";
        };
        (void)co_await client->create<Pod>(pod("p", "2"));
        EXPECT_TRUE(co_await test::eventually([this] { return node_of("p") == "n3"; }));
        const auto& question = other->asked["/x/filter"].at(0);
        EXPECT_EQ(question.at("Pod").at("metadata").at("name"), "p");
        EXPECT_EQ(api::json_text(question.at("NodeNames")), R"(["n1","n2","n3"])");
        EXPECT_TRUE(question.at("Nodes").is_null());
        EXPECT_EQ(api::json_text(other->asked["/x/score"].at(0).at("NodeNames")), R"(["n2","n3"])");
        co_await stop();
    });
}

TEST_F(ExtendersTest, GetWholeNodesAndSayWhyThereIsNone) {
    test::on_loop(loop, [this]() -> base::Awaitable<void> {
        server->put(node("n1"));
        server->put(node("n2"));
        start("filterVerb: filter");
        bool open = false;
        other->answers["/x/filter"] = [&open](const json::value& question) {
            if (open) return api::json_text(json::object{{"Nodes", question.at("Nodes")}});
            return std::string(R"({"Nodes": {"items": []}, "FailedNodes": {"n1": "too hot"},
                "FailedAndUnresolvableNodes": {"n2": "no gpu"}})");
        };
        (void)co_await client->create<Pod>(pod("p"));
        auto refused = [this] {
            return said("p").starts_with(
                "Unschedulable: 0/2 nodes are available: 1 no gpu, 1 too hot. preemption: 0/2 "
                "nodes are available: 1 No preemption victims found for incoming pod, 1 "
                "Preemption is not helpful for scheduling.");
        };
        EXPECT_TRUE(co_await test::eventually(refused)) << said("p");
        EXPECT_EQ(other->asked["/x/filter"].at(0).at("Nodes").at("items").as_array().size(), 2U);
        // Any change wakes it.
        open = true;
        server->put(node("n3"));
        EXPECT_TRUE(co_await test::eventually([this] { return !node_of("p").empty(); }));
        co_await stop();
    });
}

TEST_F(ExtendersTest, KeepPodsBackWhenTheyFailUnlessTheyMay) {
    test::on_loop(loop, [this]() -> base::Awaitable<void> {
        server->put(node("n1"));
        start("filterVerb: filter");
        (void)co_await client->create<Pod>(pod("p"));
        const std::string wanted = fmt::format(
            "SchedulerError: failed filter with extender at URL http://localhost:{}/x/filter, "
            "code 500",
            other->port);
        auto told = [&] { return said("p") == wanted; };
        EXPECT_TRUE(co_await test::eventually(told)) << said("p");
        EXPECT_EQ(node_of("p"), "");
        co_await stop();
        start("filterVerb: filter, ignorable: true");
        EXPECT_TRUE(co_await test::eventually([this] { return node_of("p") == "n1"; }));
        co_await stop();
    });
}

TEST_F(ExtendersTest, AreAskedForPodsOfTheirResourcesOnlyAndCountTheseThemselves) {
    test::on_loop(loop, [this]() -> base::Awaitable<void> {
        server->put(node("n1"));
        start(
            "filterVerb: filter, nodeCacheCapable: true, managedResources: "
            "[{name: example.com/gpu, ignoredByScheduler: true}]");
        other->answers["/x/filter"] = [](const auto&) { return R"({"NodeNames": ["n1"]})"; };
        (void)co_await client->create<Pod>(pod("plain"));
        EXPECT_TRUE(co_await test::eventually([this] { return node_of("plain") == "n1"; }));
        EXPECT_TRUE(other->asked.empty());
        auto wants = pod("wants");
        auto* resources = wants->mutable_spec()->mutable_containers(0)->mutable_resources();
        (*resources->mutable_limits())["example.com/gpu"].set_string("1");
        (void)co_await client->create<Pod>(wants);
        EXPECT_TRUE(co_await test::eventually([this] { return node_of("wants") == "n1"; }));
        EXPECT_EQ(other->asked["/x/filter"].size(), 1U);
        co_await stop();
    });
}

TEST_F(ExtendersTest, BindPodsThemselves) {
    test::on_loop(loop, [this]() -> base::Awaitable<void> {
        server->put(node("n1"));
        start("bindVerb: bind");
        other->answers["/x/bind"] = [this](const json::value& question) {
            if (other->asked["/x/bind"].size() == 1) return R"({"Error": "not yet"})";
            auto bound = api::copy(*server->find<Pod>("default/p"));
            bound->mutable_spec()->set_nodename(std::string(question.at("Node").as_string()));
            server->put(bound);
            return "{}";
        };
        (void)co_await client->create<Pod>(pod("p"));
        EXPECT_TRUE(co_await test::eventually([this] { return node_of("p") == "n1"; }));
        EXPECT_EQ(server->count("create", "pods"), 1);  // and no binding
        const auto& question = other->asked["/x/bind"].at(1);
        EXPECT_EQ(question.at("PodName"), "p");
        EXPECT_EQ(question.at("PodNamespace"), "default");
        EXPECT_EQ(question.at("PodUID").as_string(),
                  server->find<Pod>("default/p")->metadata().uid());
        co_await stop();
    });
}

TEST_F(ExtendersTest, ChooseWhoIsPreempted) {
    test::on_loop(loop, [this]() -> base::Awaitable<void> {
        for (const char* name : {"n1", "n2"}) {
            server->put(node(name, "1"));
            auto low = pod(std::string("low-") + name, "1");
            low->mutable_spec()->set_nodename(name);
            low->mutable_spec()->set_terminationgraceperiodseconds(0);
            low->mutable_spec()->set_priority(*(name + 1) - '0');
            server->put(low);
        }
        start("preemptVerb: preempt, nodeCacheCapable: true");
        // Of the two, the one that costs more.
        other->answers["/x/preempt"] = [](const json::value& question) {
            const auto& victims = question.at("NodeNameToMetaVictims").at("n2");
            return api::json_text(
                json::object{{"NodeNameToMetaVictims", json::object{{"n2", victims}}}});
        };
        auto high = pod("high", "1");
        high->mutable_spec()->set_priority(10);
        (void)co_await client->create<Pod>(high);
        EXPECT_TRUE(co_await test::eventually([this] { return node_of("high") == "n2"; }));
        EXPECT_NE(server->find<Pod>("default/low-n1"), nullptr);
        EXPECT_EQ(other->asked["/x/preempt"].at(0).at("NodeNameToMetaVictims").as_object().size(),
                  2U);
        co_await stop();
    });
}

TEST_F(ExtendersTest, AreSpokenToByTlsWithACertificate) {
    test::on_loop(loop, [this]() -> base::Awaitable<void> {
        server->put(node("n1"));
        const auto ca = net::make_ca("ca").value();
        net::CertificateSpec spec;
        spec.server = true;
        spec.client = true;
        spec.dns_names = {"localhost"};
        const auto own = net::issue_certificate(ca, spec).value();
        net::ServerTls tls;
        tls.certificate = net::PemSource::from_text(own.certificate);
        tls.key = net::PemSource::from_text(own.key);
        tls.client_ca = {net::PemSource::from_text(ca.certificate)};
        tls.client_auth = net::ClientAuth::kRequire;
        const auto data = [](const std::string& pem) { return base::base64_encode(pem); };
        start(fmt::format("filterVerb: filter, nodeCacheCapable: true, enableHTTPS: true, "
                          "tlsConfig: {{caData: {}, certData: {}, keyData: {}}}",
                          data(ca.certificate), data(own.certificate), data(own.key)),
              tls);
        other->answers["/x/filter"] = [](const auto&) { return R"({"NodeNames": ["n1"]})"; };
        (void)co_await client->create<Pod>(pod("p"));
        EXPECT_TRUE(co_await test::eventually([this] { return node_of("p") == "n1"; }))
            << said("p");
        co_await stop();
    });
}

}  // namespace
