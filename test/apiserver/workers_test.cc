// An API server with three workers, and three clients that use the same objects at once.
// tools/dev sanitize also runs it under ThreadSanitizer.

#include <fmt/format.h>

#include <atomic>
#include <list>
#include <thread>

#include "apiserver/on_api_loop.h"
#include "apiserver/server.h"
#include "net/client.h"
#include "test/apiserver/live_store.h"
#include "test/client/on_loop.h"

namespace apiserver {
namespace {

namespace pb = etcdserverpb;
using test::on_loop;

constexpr int kWorkers = 3;
constexpr int kObjects = 12;
const std::string kPods = "/api/v1/namespaces/default/pods";
const std::string kWidgets = "/apis/example.com/v1/namespaces/default/widgets";

// A worker's way to the datastore, which runs on the sequencer's loop.
class StoreOnLoop final : public test::MemoryStore {
  public:
    StoreOnLoop(base::Loop& loop, kvstore::Client& store) : loop_(loop), store_(store) {}

    base::Task<pb::RangeResponse> range(pb::RangeRequest request) override {
        const auto call = [&] { return store_.range(request); };
        co_return co_await on_api_loop<pb::RangeResponse>(&loop_, call);
    }
    base::Task<pb::TxnResponse> txn(pb::TxnRequest request) override {
        const auto call = [&] { return store_.txn(request); };
        co_return co_await on_api_loop<pb::TxnResponse>(&loop_, call);
    }

  private:
    base::Loop& loop_;
    kvstore::Client& store_;
};

// One connection, and so one worker. Its methods block, and may be called on any other thread.
class Caller {
  public:
    explicit Caller(std::uint16_t port) {
        loop_.start();
        loop_.run_and_wait([&] {
            http_.emplace(loop_, net::ClientOptions{.endpoint = {"127.0.0.1", port},
                                                    .protocol = net::Protocol::kHttp2});
        });
    }
    ~Caller() {
        loop_.run_and_wait([this] {
            watch_.reset();
            http_.reset();
        });
    }
    Caller(const Caller&) = delete;
    Caller& operator=(const Caller&) = delete;

    net::Response send(const std::string& method, const std::string& path,
                       const std::string& body = "", const std::string& token = "admin") {
        net::Response out;
        on_loop(loop_, [&]() -> base::Awaitable<void> {
            auto response = co_await http_->send(request(method, path, body, token), kPatience);
            out = response ? *response : net::Response::of(599, response.error().message);
        });
        return out;
    }
    std::string expect(int status, const std::string& method, const std::string& path,
                       const std::string& body = "", const std::string& token = "admin") {
        const net::Response response = send(method, path, body, token);
        EXPECT_EQ(response.status, status) << method << " " << path << ": " << response.text();
        return std::string(response.text());
    }
    void await_ok(const std::string& path) {
        const auto end = std::chrono::steady_clock::now() + kPatience;
        while (send("GET", path).status != 200 && std::chrono::steady_clock::now() < end)
            std::this_thread::sleep_for(base::Millis(20));
        expect(200, "GET", path);
    }

    void watch(const std::string& path) {
        on_loop(loop_, [&]() -> base::Awaitable<void> {
            auto stream =
                co_await http_->open(request("GET", path + "?watch=1", "", "admin"), kPatience);
            watch_ = stream.value();
        });
    }
    // Reads the watch until it has sent that many events, or ends.
    std::string read_events(int count) {
        std::string out;
        on_loop(loop_, [&]() -> base::Awaitable<void> {
            while (std::ranges::count(out, '\n') < count) {
                const auto more = co_await watch_->read_some();
                if (!more || !*more) break;
                out += **more;
            }
        });
        return out;
    }

  private:
    static constexpr base::Millis kPatience{100'000};

    static net::Request request(const std::string& method, const std::string& path,
                                const std::string& body, const std::string& token) {
        net::Request out;
        out.method = method;
        out.target = path;
        out.headers.set("authorization", "Bearer " + token);
        out.headers.set("content-type",
                        method == "PATCH" ? "application/merge-patch+json" : "application/json");
        if (!body.empty()) out.body = net::share(std::string(body));
        return out;
    }

    base::Loop loop_{"caller"};
    std::optional<net::HttpClient> http_;
    std::shared_ptr<net::ResponseStream> watch_;
};

class ThreeWorkers : public testing::Test {
  protected:
    struct WorkerLoop {
        base::Loop loop{"worker"};
        std::unique_ptr<Worker> worker;
    };

    void SetUp() override {
        loop_.start();
        loop_.run_and_wait([this] {
            ApiServerOptions options;
            options.tokens_csv = "admin,admin,1,system:masters\nreader,reader,2\n";
            options.disabled_admission = {"ServiceAccount"};
            server_ = std::make_unique<ApiServer>(loop_, store_, std::move(options));
            EXPECT_TRUE(server_->configure());
        });
        std::vector<Worker*> workers;
        for (WorkerLoop& one : workers_) {
            one.loop.start();
            one.loop.run_and_wait([&] {
                one.worker = std::make_unique<Worker>(
                    *server_, one.loop, std::make_shared<StoreOnLoop>(loop_, *store_));
                EXPECT_TRUE(one.worker->start());
            });
            workers.push_back(one.worker.get());
        }
        std::uint16_t port = 0;
        loop_.run_and_wait([&] { port = server_->start(workers).value(); });
        for (int i = 0; i < kWorkers; ++i)
            callers_.emplace_back(port).await_ok("/api/v1/namespaces/default");
    }

    void TearDown() override {
        callers_.clear();
        on_loop(loop_, [this] { return server_->stop(base::Millis(0)); });
        for (WorkerLoop& one : workers_) {
            one.loop.run_and_wait([&] { one.worker.reset(); });
            one.loop.stop();
            one.loop.join();
        }
        loop_.run_and_wait([this] { server_.reset(); });
    }

    // Creates objects from `spec`. Then all callers patch each of them at once, and watch that.
    void patch_together(const std::string& path, const std::string& type, const std::string& spec) {
        for (Caller& caller : callers_) {
            caller.await_ok(path);
            caller.watch(path);
        }
        for (int i = 0; i < kObjects; ++i)
            callers_.front().expect(
                201, "POST", path,
                fmt::format(R"({{{},"metadata":{{"name":"o{}"}},"spec":{}}})", type, i, spec));
        std::list<std::thread> threads;
        for (Caller& caller : callers_)
            threads.emplace_back([&, own = threads.size()] {
                for (int i = 0; i < kObjects; ++i) {
                    const std::string object = fmt::format("{}/o{}", path, i);
                    caller.expect(200, "PATCH", object,
                                  fmt::format(R"({{"metadata":{{"labels":{{"c{}":""}}}}}})", own));
                    caller.expect(200, "PATCH", object + "/status",
                                  fmt::format(R"({{"status":{{"reason":"c{}"}}}})", own));
                    caller.expect(200, "GET", path + "?labelSelector=c0");
                }
            });
        for (std::thread& thread : threads)
            thread.join();

        constexpr int kEvents = kObjects * (1 + (2 * kWorkers));
        std::set<std::string> histories;
        for (Caller& caller : callers_) {
            histories.insert(caller.read_events(kEvents));
            EXPECT_NE(
                caller.expect(200, "GET", path + "?labelSelector=c0,c1,c2&limit=11").find("o8"),
                std::string::npos);
            EXPECT_NE(caller.expect(200, "GET", path + "?labelSelector=!c1").find(R"("items":[])"),
                      std::string::npos);
        }
        ASSERT_EQ(histories.size(), 1U);
        EXPECT_EQ(std::ranges::count(*histories.begin(), '\n'), kEvents);
    }

    std::shared_ptr<test::LiveStore> store_ = std::make_shared<test::LiveStore>();
    base::Loop loop_{"sequencer"};
    std::unique_ptr<ApiServer> server_;
    std::array<WorkerLoop, kWorkers> workers_;
    std::list<Caller> callers_;
};

TEST_F(ThreeWorkers, ShareTheSpecOfPods) {
    patch_together(kPods, R"("kind":"Pod")", R"({"containers":[{"name":"main","image":"app:1",
        "resources":{"requests":{"cpu":"1"}},"env":[{"name":"A","value":"b"}]}]})");
}

TEST_F(ThreeWorkers, ShareCustomResources) {
    callers_.front().expect(201, "POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions",
                            R"({"metadata":{"name":"widgets.example.com"},"spec":{
        "group":"example.com","scope":"Namespaced","names":{"plural":"widgets","kind":"Widget"},
        "versions":[{"name":"v1","served":true,"storage":true,"subresources":{"status":{}},"schema":
          {"openAPIV3Schema":{"type":"object","x-kubernetes-preserve-unknown-fields":true}}}]}})");
    patch_together(kWidgets, R"("apiVersion":"example.com/v1","kind":"Widget")", R"({"size":1})");
}

TEST_F(ThreeWorkers, ShareOpenApiDocumentsWhileCrdsChange) {
    std::list<std::thread> threads;
    for (Caller& caller : callers_)
        threads.emplace_back([&, own = threads.size()] {
            caller.expect(201, "POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions",
                          fmt::format(R"({{"metadata":{{"name":"k{0}s.example.com"}},"spec":{{
                "group":"example.com","scope":"Cluster","names":{{"plural":"k{0}s","kind":"K{0}"}},
                "versions":[{{"name":"v1","served":true,"storage":true,
                  "schema":{{"openAPIV3Schema":{{"type":"object"}}}}}}]}}}})",
                                      own));
            caller.await_ok(fmt::format("/apis/example.com/v1/k{}s", own));
            EXPECT_NE(caller.expect(200, "GET", "/openapi/v3/apis/example.com/v1")
                          .find(fmt::format("com.example.v1.K{}List", own)),
                      std::string::npos);
        });
    for (std::thread& thread : threads)
        thread.join();
}

TEST_F(ThreeWorkers, ShareTheChargesOfAQuota) {
    const std::string quotas = "/api/v1/namespaces/default/resourcequotas";
    callers_.front().expect(201, "POST", quotas, R"({"metadata":{"name":"q"}})");
    callers_.front().expect(200, "PATCH", quotas + "/q/status",
                            R"({"status":{"hard":{"secrets":"30"},"used":{"secrets":"0"}}})");
    std::atomic<int> created = 0;
    std::list<std::thread> threads;
    for (Caller& caller : callers_)
        threads.emplace_back([&] {
            for (int i = 0; i < kObjects; ++i)
                if (caller
                        .send("POST", "/api/v1/namespaces/default/secrets",
                              R"({"metadata":{"generateName":"s"}})")
                        .status == 201)
                    ++created;
        });
    for (std::thread& thread : threads)
        thread.join();
    EXPECT_EQ(created, 30);
}

// Matching the pattern would reserve more time than a loop gives, in every build.
TEST_F(ThreeWorkers, RunSlowRulesAndPoliciesOnOtherThreads) {
    const std::string admission = "/apis/admissionregistration.k8s.io/v1/validatingadmission";
    Caller& admin = callers_.front();
    admin.expect(201, "POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions",
                 R"json({"metadata":{"name":"widgets.example.com"},"spec":{
        "group":"example.com","scope":"Namespaced","names":{"plural":"widgets","kind":"Widget"},
        "versions":[{"name":"v1","served":true,"storage":true,"schema":{"openAPIV3Schema":{
          "type":"object","properties":{"spec":{"type":"string","maxLength":100000,
            "x-kubernetes-validations":[{"rule":"self.matches('^(a|x{1000}x{1000}x{1000})')"}]}}}}}]}})json");
    admin.expect(201, "POST", admission + "policies", R"json({"metadata":{"name":"p"},"spec":{
        "matchConstraints":{"resourceRules":[{"operations":["CREATE"],"apiGroups":["example.com"],
          "apiVersions":["*"],"resources":["*"]}]},
        "validations":[{"expression":"object.spec.matches('^(a|x{1000}x{1000}x{1000})')"},
                       {"expression":"authorizer.path('/').check('get').allowed()"},
                       {"expression":"object.metadata.name != 'denied'"}]}})json");
    admin.expect(
        201, "POST", admission + "policybindings",
        R"({"metadata":{"name":"p"},"spec":{"policyName":"p","validationActions":["Deny"]}})");
    std::list<std::thread> threads;
    for (Caller& caller : callers_)
        threads.emplace_back([&, own = threads.size()] {
            caller.await_ok(kWidgets);
            const auto create = [&](int status, const std::string& name, char first) {
                return caller.expect(status, "POST", kWidgets,
                                     fmt::format(R"({{"apiVersion":"example.com/v1","kind":"Widget",
                    "metadata":{{"name":"{}"}},"spec":"{}"}})",
                                                 name, std::string(100'000, first)));
            };
            create(201, fmt::format("w{}", own), 'a');
            EXPECT_NE(create(422, "w", 'b').find("failed rule"), std::string::npos);
            EXPECT_NE(create(422, "denied", 'a').find("!= 'denied'"), std::string::npos);
        });
    for (std::thread& thread : threads)
        thread.join();
}

TEST_F(ThreeWorkers, AllEnforceAChangeOfRbacOnceOneHasAcknowledgedIt) {
    const std::string bindings = "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings";
    for (Caller& writer : callers_) {
        writer.expect(201, "POST", bindings, R"({"metadata":{"name":"reader"},
            "roleRef":{"kind":"ClusterRole","name":"cluster-admin"},
            "subjects":[{"kind":"User","name":"reader"}]})");
        for (Caller& reader : callers_)
            reader.expect(200, "GET", kPods, "", "reader");
        writer.expect(200, "DELETE", bindings + "/reader");
        for (Caller& reader : callers_)
            reader.expect(403, "GET", kPods, "", "reader");
    }
}

}  // namespace
}  // namespace apiserver
