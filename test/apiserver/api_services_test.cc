// Another API server behind a real one, which has its store in memory.

#include "apiserver/proxy/api_services.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <boost/asio/detached.hpp>

#include "api/codec/yaml.h"
#include "api/status.h"
#include "apiserver/server.h"
#include "test/apiserver/live_store.h"
#include "test/client/on_loop.h"

namespace apiserver {
namespace {

constexpr const char* kResources =
    R"({"kind":"APIResourceList","groupVersion":"things.example.com/v1","resources":[{"name":"things","singularName":"thing","namespaced":true,"kind":"Thing","verbs":["get","list"]}]})";

// Answers by path, and keeps what it was asked.
struct OtherServer {
    explicit OtherServer(base::Loop& loop) {
        ca = net::make_ca("other").value();
        net::CertificateSpec spec;
        spec.server = true;
        spec.dns_names = {"other.default.svc"};
        const auto own = net::issue_certificate(ca, spec).value();
        net::ServerOptions options;
        options.tls.emplace();
        options.tls->certificate = net::PemSource::from_text(own.certificate);
        options.tls->key = net::PemSource::from_text(own.key);
        // Anybody's, so that the test sees whose it is.
        options.tls->client_ca = {net::PemSource::from_text(ca.certificate)};
        options.tls->client_auth = net::ClientAuth::kRequest;
        net::ServerHandlers handlers;
        handlers.on_exchange = [this](std::shared_ptr<net::Exchange> e) { return answer(e); };
        server = std::make_unique<net::Server>(loop, std::move(options), std::move(handlers));
        port = server->listen().value();
    }

    base::Awaitable<void> answer(std::shared_ptr<net::Exchange> e) {
        const std::string path(e->request().path());
        std::string who(e->header("x-remote-user"));
        for (const auto group : e->request().headers.all("x-remote-group"))
            who += " " + std::string(group);
        asked.push_back(path + " " + who + " " + (e->peer() ? e->peer()->common_name : "nobody"));
        while (hangs)
            (void)co_await base::sleep_for(base::Millis(5));
        if (path == "/apis/things.example.com/v1")
            e->respond(net::Response::of(broken ? 500 : 200, kResources, "application/json"));
        else if (e->request().query().starts_with("watch"))
            e->respond(net::Response::of(200,
                                         R"({"type":"ADDED","object":{"metadata":{"name":"t"}}})"
                                         "\n",
                                         "application/json"));
        else if (path.ends_with("/things"))
            e->respond(net::Response::of(200, R"({"items":[]})", "application/json"));
        else
            e->respond(net::Response::of(
                404,
                R"({"kind":"Status","reason":"NotFound","code":404,"message":"no such thing"})",
                "application/json"));
        co_return;
    }

    net::KeyPair ca;
    std::unique_ptr<net::Server> server;
    std::uint16_t port = 0;
    std::vector<std::string> asked;
    bool broken = false;
    bool hangs = false;
};

class ApiServicesTest : public testing::Test {
  protected:
    ApiServicesTest() { loop_.start(); }

    base::Awaitable<void> create(std::string yaml) {
        const auto value = api::parse_yaml(yaml).value();
        const auto& fields = value.as_object();
        const auto* resource =
            api::find_kind(fields.at("apiVersion").as_string(), fields.at("kind").as_string());
        std::unique_ptr<api::Message> object(resource->prototype().New());
        EXPECT_TRUE(api::from_value(value, object.get()));
        const std::string ns = resource->namespaced ? "default" : "";
        const auto made = co_await server_->registry().create(*resource, ns, std::move(object),
                                                              WriteContext::own());
        EXPECT_TRUE(made) << yaml << (made ? "" : made.error().message);
    }
    // "True Passed"
    std::string availability() {
        const auto service = server_->sequencer().api_services().find("/apis/things.example.com/v1");
        if (service == nullptr || service->status().conditions_size() == 0) return "";
        const auto& condition = service->status().conditions(0);
        return condition.status() + " " + condition.reason();
    }
    base::Awaitable<void> expect_availability(std::string wanted) {
        for (int i = 0; i < 2000 && availability() != wanted; ++i)
            (void)co_await base::sleep_for(base::Millis(5));
        EXPECT_EQ(availability(), wanted);
    }

    base::Awaitable<void> start() {
        store_ = std::make_shared<test::LiveStore>();
        ApiServerOptions options;
        options.insecure = true;
        server_ = std::make_unique<ApiServer>(loop_, store_, std::move(options));
        other_ = std::make_unique<OtherServer>(loop_);
        EXPECT_TRUE(server_->start());
        EXPECT_TRUE(co_await test::eventually([this] { return server_->ready(); }));
    }
    base::Awaitable<void> stop() {
        co_await server_->stop(base::Millis(0));
        if (other_->server) co_await other_->server->stop(base::Millis(0));
        server_.reset();
        other_.reset();
        store_.reset();
    }
    base::Awaitable<void> register_other() {
        auto service = std::make_unique<APIService>();
        service->mutable_metadata()->set_name("v1.things.example.com");
        auto* spec = service->mutable_spec();
        spec->set_group("things.example.com");
        spec->set_version("v1");
        spec->set_grouppriorityminimum(100);
        spec->set_versionpriority(10);
        spec->set_cabundle(other_->ca.certificate);
        spec->mutable_service()->set_name("other");
        spec->mutable_service()->set_namespace_("default");
        spec->mutable_service()->set_port(other_->port);
        const auto& resource = api::resource_of<APIService>();
        const auto made = co_await server_->registry().create(resource, "", std::move(service),
                                                              WriteContext::own());
        EXPECT_TRUE(made) << (made ? "" : made.error().message);
    }

    base::Loop loop_{"test"};
    std::shared_ptr<test::LiveStore> store_;
    std::unique_ptr<ApiServer> server_;
    std::unique_ptr<OtherServer> other_;
};

constexpr const char* kService =
    "{apiVersion: v1, kind: Service, metadata: {name: other}, spec: {type: ExternalName, "
    "externalName: localhost}}";

TEST_F(ApiServicesTest, PassOnWhatAnotherServerHas) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await start();
        co_await register_other();
        co_await expect_availability("False ServiceNotFound");
        const User jane{"jane", "", {std::string(kMastersGroup), "dev"}};
        auto& services = server_->sequencer().api_services();
        const std::string path = "/apis/things.example.com/v1/namespaces/default/things";
        const auto as_jane = server_->make_client(jane);
        const auto early = co_await as_jane->get_json(path);
        EXPECT_EQ(api::http_status(early.error()), 503);

        co_await create(kService);
        co_await expect_availability("True Passed");
        EXPECT_EQ(other_->asked.at(0),
                  "/apis/things.example.com/v1 system:kube-aggregator system:masters "
                  "front-proxy-client");
        const auto things = co_await as_jane->get_json(path);
        EXPECT_EQ(things ? api::json_text(*things) : "", R"({"items":[]})");
        // It may be asked what it has meanwhile.
        EXPECT_EQ(std::count(other_->asked.begin(), other_->asked.end(),
                             path + " jane system:masters dev front-proxy-client"),
                  1);

        api::ResourceInfo resource;
        resource.group = "things.example.com";
        resource.version = "v1";
        resource.plural = "things";
        resource.namespaced = true;
        resource.message_name = api::kCustomObject;
        api::WatchOptions from_now;
        auto watch = co_await as_jane->watch(resource, "default", from_now);
        const auto event = co_await watch.value()->next();
        EXPECT_EQ(api::key_of(*event.value().value().object), "t");
        watch.value()->cancel();
        api::DeleteOptions options;
        const auto removed = co_await as_jane->remove(resource, "default", "none", options);
        EXPECT_EQ(removed.error().message, "no such thing");

        const auto none = co_await as_jane->get_json(path + "/none");
        EXPECT_TRUE(api::is_not_found(none.error()));
        EXPECT_EQ(none.error().message, "no such thing");
        const User nobody{"nobody", "", {}};
        const auto as_nobody = server_->make_client(nobody);
        const auto refused = co_await as_nobody->get_json(path);
        EXPECT_EQ(api::http_status(refused.error()), 403);
        const auto own = co_await as_jane->get_json("/apis/apps/v1/deployments");
        EXPECT_EQ(api::http_status(own.error()), 404);

        const auto versions = services.versions();
        EXPECT_EQ(versions.size(), 1U);
        EXPECT_TRUE(versions.at(0).discovery->is_current);
        EXPECT_EQ(versions.at(0).discovery->resources.size(), 1U);
        co_await stop();
    });
}

// Clients take a group that discovery omits for one that has no objects.
TEST_F(ApiServicesTest, DiscoveryListsAGroupAsStaleUntilItIsProbed) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await start();
        co_await create(kService);
        other_->hangs = true;
        co_await register_other();
        EXPECT_TRUE(co_await test::eventually([this] { return !other_->asked.empty(); }));
        const auto versions = server_->sequencer().api_services().versions();
        EXPECT_EQ(versions.size(), 1U);
        EXPECT_EQ(versions.at(0).group, "things.example.com");
        EXPECT_FALSE(versions.at(0).discovery->is_current);
        other_->hangs = false;
        co_await expect_availability("True Passed");
        co_await stop();
    });
}

TEST_F(ApiServicesTest, ACallMayOutliveTheClientThatGaveItUp) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await start();
        auto client = server_->make_client({"jane", "", {std::string(kMastersGroup)}});
        base::Loop caller("caller");
        bool is_dropped = false;
        const auto call = [&]() -> base::Awaitable<void> {
            const auto& resource = api::resource_of<APIService>();
            EXPECT_FALSE(co_await client->get(resource, "", "none"));
            client.reset();
            is_dropped = true;
        };
        // The API loop does not run meanwhile.
        boost::asio::co_spawn(caller.context(), call(), boost::asio::detached);
        caller.context().poll();
        client->give_up();
        caller.context().poll();
        EXPECT_TRUE(is_dropped);
        co_await stop();
    });
}

TEST_F(ApiServicesTest, ARestartedServerProbesOnlyWithItsClientCertificate) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await start();
        co_await create(kService);
        co_await register_other();
        co_await expect_availability("True Passed");
        co_await server_->stop(base::Millis(0));
        other_->asked.clear();
        // Its bootstrap cannot finish.
        store_->erase("/registry/namespaces/kube-public");
        store_->full = true;
        server_ = std::make_unique<ApiServer>(loop_, store_, server_->options());
        EXPECT_TRUE(server_->start());
        EXPECT_TRUE(co_await test::eventually([this] { return server_->caches().ready(); }));
        (void)co_await base::sleep_for(base::Millis(200));
        EXPECT_EQ(other_->asked, std::vector<std::string>());
        store_->full = false;
        EXPECT_TRUE(co_await test::eventually([this] { return !other_->asked.empty(); }));
        EXPECT_TRUE(other_->asked.at(0).ends_with(" front-proxy-client"));
        co_await stop();
    });
}

TEST_F(ApiServicesTest, NoticeAServerThatFails) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await start();
        co_await create(kService);
        other_->broken = true;
        co_await register_other();
        co_await expect_availability("False FailedDiscoveryCheck");
        other_->broken = false;  // looked at again by itself
        co_await expect_availability("True Passed");
        co_await stop();
    });
}

}  // namespace
}  // namespace apiserver
