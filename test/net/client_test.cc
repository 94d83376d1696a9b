#include "net/client.h"

#include <gmock/gmock.h>

#include <future>
#include <list>

#include "base/bytes.h"
#include "base/file.h"
#include "base/random.h"
#include "base/sha256.h"
#include "net/common_name.h"
#include "net/tls_session.h"
#include "test/net/support.h"

namespace net::test {
namespace {

using testing::HasSubstr;

struct Way {
    const char* name;
    bool tls;
    Protocol protocol;
    const char* version;
};

class Ways : public testing::TestWithParam<Way> {
  protected:
    ServerOptions server_options() const {
        ServerOptions o;
        if (GetParam().tls) o.tls = server_tls(ClientAuth::kRequest);
        return o;
    }
    ClientOptions client_options(const TestServer& s) const {
        ClientOptions o;
        o.endpoint = s.endpoint();
        o.protocol = GetParam().protocol;
        if (GetParam().tls) o.tls = client_tls(&pki().alice);
        return o;
    }
};

// A client that lives on the server's loop.
class LoopClient {
  public:
    LoopClient(base::Loop& loop, ClientOptions options) : loop_(loop) {
        loop_.run_and_wait([&] { client = std::make_unique<HttpClient>(loop_, options); });
    }
    ~LoopClient() {
        loop_.run_and_wait([&] { client.reset(); });
    }
    base::Result<Response> send(std::string method, std::string target, std::string body = "",
                                base::Millis deadline = base::Millis(20'000)) {
        Request r;
        r.method = std::move(method);
        r.target = std::move(target);
        if (!body.empty()) r.body = share(std::move(body));
        return run(loop_, client->send(std::move(r), deadline));
    }
    std::string text(std::string target) {
        auto r = send("GET", std::move(target));
        return r ? std::string(r->text()) : r.error().to_string();
    }
    std::unique_ptr<HttpClient> client;

  private:
    base::Loop& loop_;
};

// Somebody else may answer the next request: each is sent on another connection, and none fails.
TEST_P(Ways, ClientsAreAskedToGoElsewhere) {
    TestServer s(server_options());
    LoopClient c(s.loop, client_options(s));
    EXPECT_EQ(c.text("/hello"), "hello\n");
    auto slow = std::async(std::launch::async, [&] { return c.text("/slow?ms=200"); });
    ASSERT_TRUE(eventually([&] { return s.seen.running == 1; }));
    const auto before = s.stats().accepted;
    s.retire();
    EXPECT_EQ(slow.get(), "slow\n");
    for (int i = 0; i < 3; ++i)
        EXPECT_EQ(c.text("/hello"), "hello\n");
    EXPECT_GT(s.stats().accepted, before);
}

// As `kubectl get -l 'app in (…)'` with thousands of values; HTTP/2 sends them in Huffman's code.
TEST_P(Ways, TargetsMayBeLong) {
    ServerOptions o = server_options();
    o.max_header_bytes = 600'000;
    TestServer s(o);
    LoopClient c(s.loop, client_options(s));
    std::string query;
    for (int i = 0; query.size() < 550'000; ++i)
        query += "value-" + std::to_string(i * 7919) + "%2C~|{";
    for (const std::size_t size : {10, 30'000, 80'000, 550'000}) {
        const std::string part = query.substr(0, size);
        EXPECT_EQ(c.text("/digest?" + part), base::hex_encode(base::sha256(part))) << size;
    }
    EXPECT_EQ(c.send("GET", "/digest?" + query + query.substr(0, 100'000))->status, 431);
    EXPECT_EQ(c.text("/hello"), "hello\n");
}

TEST_P(Ways, SendsAndReceives) {
    TestServer s(server_options());
    LoopClient c(s.loop, client_options(s));
    EXPECT_EQ(c.text("/version"), GetParam().version);
    EXPECT_EQ(c.text("/hello"), "hello\n");
    if (GetParam().tls) {
        EXPECT_EQ(c.text("/whoami"), "alice verified dev ops\n");
    }
    EXPECT_EQ(c.send("GET", "/none")->status, 404);
    EXPECT_EQ(c.send("GET", "/nothing")->status, 204);
    EXPECT_EQ(c.send("HEAD", "/hello")->text(), "");
    const std::string large(900'000, 'z');
    EXPECT_EQ(c.send("POST", "/echo", large)->text(), large);
    EXPECT_EQ(c.send("POST", "/fast", "abc")->text(), "fast:abc");
    EXPECT_EQ(c.send("GET", "/stream?n=100&size=100000")->text().size(), 10'000'000U);
    EXPECT_EQ(s.stats().accepted, 1U);  // one connection did it all
}

TEST_P(Ways, DeadlinesHold) {
    TestServer s(server_options());
    LoopClient c(s.loop, client_options(s));
    const auto r = c.send("GET", "/slow?ms=5000", "", base::Millis(100));
    ASSERT_FALSE(r);
    EXPECT_EQ(r.error().code, base::Code::kDeadlineExceeded);
    EXPECT_TRUE(maybe_processed(r.error()));
    // One that is late in its body.
    const auto w = c.send("GET", "/watch", "", base::Millis(200));
    ASSERT_FALSE(w);
    EXPECT_EQ(w.error().code, base::Code::kDeadlineExceeded);
    EXPECT_EQ(c.text("/hello"), "hello\n");
}

base::Awaitable<int> many(HttpClient* client, int n, base::Loop* loop) {
    auto left = std::make_shared<int>(n);
    auto good = std::make_shared<int>(0);
    for (int i = 0; i < n; ++i) {
        auto one = [](HttpClient* h, int k, std::shared_ptr<int> l,
                      std::shared_ptr<int> g) -> base::Awaitable<void> {
            Request r;
            r.method = "POST";
            r.target = k % 2 ? "/echo" : "/slow?ms=5";
            r.body = share(std::to_string(k));
            auto answer = co_await h->send(std::move(r), base::Millis(20'000));
            if (answer && (k % 2 == 0 || answer->text() == std::to_string(k))) ++*g;
            --*l;
        };
        boost::asio::co_spawn(loop->context(), one(client, i, left, good),
                              [](std::exception_ptr) {});
    }
    while (*left > 0)
        (void)co_await base::sleep_for(base::Millis(5));
    co_return *good;
}

TEST_P(Ways, ManyAtOnce) {
    TestServer s(server_options());
    LoopClient c(s.loop, client_options(s));
    EXPECT_EQ(run(s.loop, many(c.client.get(), 500, &s.loop)), 500);
    EXPECT_LE(s.stats().accepted, 8U);
}

base::Awaitable<std::string> read_ticks(HttpClient* client, int n) {
    Request r;
    r.target = "/watch";
    auto opened = co_await client->open(std::move(r), base::Millis(5000));
    if (!opened) co_return opened.error().to_string();
    auto stream = *opened;
    std::string all;
    while (static_cast<int>(all.size()) < 5 * n) {
        auto piece = co_await stream->read_some();
        if (!piece || !*piece) co_return "ended";
        all += **piece;
    }
    co_return all;
}

TEST_P(Ways, StreamsAndDroppingTheStreamCancels) {
    TestServer s(server_options());
    LoopClient c(s.loop, client_options(s));
    EXPECT_THAT(run(s.loop, read_ticks(c.client.get(), 3)), HasSubstr("tick\ntick\ntick\n"));
    for (int i = 0; i < 300 && s.seen.closed == 0; ++i)
        ::usleep(10'000);
    EXPECT_EQ(s.seen.closed.load(), 1);
}

// Reads nothing for a while: the server must not be able to send without bound.
base::Awaitable<std::size_t> lazy_read(HttpClient* client) {
    Request r;
    r.target = "/stream?n=400&size=100000";
    auto opened = co_await client->open(std::move(r), base::Millis(5000));
    if (!opened) co_return std::size_t{0};
    auto stream = *opened;
    (void)co_await base::sleep_for(base::Millis(300));
    std::size_t n = 0;
    for (;;) {
        auto piece = co_await stream->read_some();
        if (!piece) co_return std::size_t{0};
        if (!*piece) break;
        n += (*piece)->size();
    }
    co_return stream->trailers().get("x-count") == "400" ? n : std::size_t{1};
}

TEST_P(Ways, ASlowReaderHoldsTheServerBack) {
    TestServer s(server_options());
    LoopClient c(s.loop, client_options(s));
    EXPECT_EQ(run(s.loop, lazy_read(c.client.get())), 40'000'000U);
    EXPECT_LT(s.seen.peak.load(), 512U << 10);
}

TEST_P(Ways, GoesOnAfterTheServerWasRestarted) {
    auto s = std::make_unique<TestServer>(server_options());
    const std::uint16_t port = s->port();
    base::Loop loop("client");
    loop.start();
    {
        LoopClient c(loop, client_options(*s));
        EXPECT_EQ(c.text("/hello"), "hello\n");
        s.reset();
        const auto down = c.send("GET", "/hello");
        ASSERT_FALSE(down);
        EXPECT_EQ(down.error().code, base::Code::kUnavailable);
        EXPECT_FALSE(maybe_processed(down.error()));
        ServerOptions again = server_options();
        again.port = port;
        s = std::make_unique<TestServer>(again);
        EXPECT_EQ(c.text("/hello"), "hello\n");
    }
}

INSTANTIATE_TEST_SUITE_P(All, Ways,
                         testing::Values(Way{"ClearH1", false, Protocol::kAuto, "1"},
                                         Way{"ClearH2", false, Protocol::kHttp2, "2"},
                                         Way{"TlsAuto", true, Protocol::kAuto, "2"},
                                         Way{"TlsH1", true, Protocol::kHttp1, "1"}),
                         [](const auto& way) { return way.param.name; });

// A server whose client CA file can be replaced, and a client with one connection to it.
struct OpenConnection {
    OpenConnection(Protocol protocol, ClientAuth auth, const KeyPair& identity)
        : server(server_options(auth)), client(server.loop, client_options(protocol, identity)) {}
    ServerOptions server_options(ClientAuth auth) const {
        CHECK(base::write_file_atomic(ca_file, pki().ca.certificate).has_value());
        ServerOptions o;
        o.tls = server_tls(auth);
        o.tls->client_ca = {PemSource::from_file(ca_file)};
        return o;
    }
    ClientOptions client_options(Protocol protocol, const KeyPair& identity) const {
        ClientOptions o;
        o.endpoint = server.endpoint();
        o.protocol = protocol;
        o.tls = client_tls(&identity);
        return o;
    }
    bool is_verified() { return client.text("/whoami").starts_with("alice verified"); }

    const std::string ca_file = pki().dir + "/client-ca-" + base::random_uuid();
    TestServer server;
    LoopClient client;
};

TEST(OpenConnections, LoseTheirIdentityAndCloseWhenTheCaIsRemoved) {
    std::list<OpenConnection> all;
    for (const Protocol protocol : {Protocol::kHttp1, Protocol::kHttp2})
        for (const ClientAuth auth : {ClientAuth::kRequest, ClientAuth::kRequire})
            ASSERT_TRUE(all.emplace_back(protocol, auth, pki().alice).is_verified());
    for (auto& c : all)
        ASSERT_TRUE(base::write_file_atomic(c.ca_file, make_ca("another").value().certificate));
    for (auto& c : all)
        EXPECT_TRUE(eventually([&] { return !c.is_verified(); }));
    for (auto& c : all)
        EXPECT_TRUE(eventually([&] { return !c.is_verified() && c.server.stats().accepted > 1; }));
}

TEST(OpenConnections, LoseTheirIdentityWhenTheCertificateExpires) {
    CertificateSpec spec;
    spec.common_name = "alice";
    spec.client = true;
    spec.validity = std::chrono::seconds(2);
    const auto issued = std::chrono::steady_clock::now();
    OpenConnection c(Protocol::kHttp2, ClientAuth::kRequest,
                     issue_certificate(pki().ca, spec).value());
    EXPECT_TRUE(eventually([&] { return !c.is_verified(); }));
    EXPECT_GT(std::chrono::steady_clock::now() - issued, base::Millis(900));
}

// test/dialects/ compares the rules with Go's. This shows that a handshake applies them.
TEST(ClientTls, VerifiesAServerAsGoDoes) {
    const std::string request = "openssl req -x509 -nodes -subj /CN=hook.test ";
    const std::string leaf = " -config /dev/null -CA go-ca.crt -CAkey go-ca.key"
                             " -addext subjectKeyIdentifier=none -addext authorityKeyIdentifier=none";
    const std::string curve = "-newkey ec -pkeyopt ec_paramgen_curve:P-256";
    shell("cd " + pki().dir + " && exec 2>&1; " + request + curve + " -keyout go-ca.key -out go-ca.crt; " +
          request + curve + leaf + " -addext subjectAltName=DNS:hook.test -keyout twin.key -out twin.crt; " +
          request + curve + leaf + " -keyout nameless.key -out nameless.crt");
    const auto call = [](const std::string& name) {
        ServerOptions o;
        o.tls.emplace().certificate = PemSource::from_file(pki().dir + "/" + name + ".crt");
        o.tls->key = PemSource::from_file(pki().dir + "/" + name + ".key");
        TestServer s(o);
        ClientOptions co;
        co.endpoint = s.endpoint();
        co.tls.emplace().ca = PemSource::from_file(pki().dir + "/go-ca.crt");
        co.tls->server_name = "hook.test";
        return LoopClient(s.loop, co).text("/hello");
    };
    // As knative.dev/pkg makes it: with its CA's subject, and without key identifiers.
    EXPECT_EQ(call("twin"), "hello\n");
    EXPECT_THAT(call("nameless"), HasSubstr("not among the certificate's subject alternative names"));
}

TEST(HttpClient, KnowsAServerByItsCommonName) {
    const KeyPair ca = make_ca("ca").value();
    const auto call = [&](const CertificateSpec& spec) {
        const KeyPair pair = issue_certificate(ca, spec).value();
        ServerOptions o;
        o.tls.emplace().certificate = PemSource::from_text(pair.certificate);
        o.tls->key = PemSource::from_text(pair.key);
        TestServer s(o);
        ClientOptions co;
        co.endpoint = s.endpoint();
        co.tls.emplace().ca = PemSource::from_text(ca.certificate);
        co.tls->server_name = by_common_name("node:a");
        return LoopClient(s.loop, co).text("/hello");
    };
    EXPECT_EQ(call({.common_name = "node:a", .server = true}), "hello\n");
    EXPECT_THAT(call({.common_name = "node:b", .ip_addresses = {"127.0.0.1"}, .server = true}),
                HasSubstr("the certificate lacks CN=node:a"));
    EXPECT_THAT(call({.common_name = "node:a", .client = true}), HasSubstr("verify failed"));
}

TEST(HttpClient, ChecksTheServersCertificate) {
    ServerOptions o;
    o.tls = server_tls(ClientAuth::kRequire);
    TestServer s(o);
    ClientOptions co;
    co.endpoint = s.endpoint();
    co.tls = client_tls(&pki().alice);
    {
        LoopClient c(s.loop, co);
        EXPECT_EQ(c.text("/hello"), "hello\n");
    }
    co.tls->server_name = "elsewhere";
    {
        LoopClient c(s.loop, co);
        EXPECT_THAT(c.text("/hello"), HasSubstr("certificate verify failed"));
    }
    co.tls = client_tls();
    co.tls->ca = PemSource::from_text(pki().stranger.certificate);
    {
        LoopClient c(s.loop, co);
        EXPECT_THAT(c.text("/hello"), HasSubstr("certificate"));
    }
    co.tls = client_tls();  // shows none
    LoopClient c(s.loop, co);
    EXPECT_THAT(c.text("/hello"), HasSubstr("certificate required"));
}

TEST(HttpClient, ReconnectsWhenItsTlsFilesChange) {
    ServerOptions o;
    o.tls = server_tls(ClientAuth::kRequest);
    TestServer s(o);
    ClientOptions co;
    co.endpoint = s.endpoint();
    co.tls = client_tls();
    const std::string file = pki().dir + "/ca-" + base::random_uuid();
    co.tls->ca = PemSource::from_file(file);
    ASSERT_TRUE(base::write_file_atomic(file, pki().ca.certificate));
    LoopClient h2(s.loop, co);
    co.protocol = Protocol::kHttp1;
    LoopClient h1(s.loop, co);
    const auto connections = [&] {
        EXPECT_EQ(h1.text("/hello") + h2.text("/hello"), "hello\nhello\n");
        return s.stats().accepted;
    };
    ASSERT_EQ(connections(), 2U);
    ASSERT_TRUE(base::write_file_atomic(file, pki().ca.certificate + "\n"));
    EXPECT_TRUE(eventually([&] { return connections() == 4; }));
}

TEST(HttpClient, ClosingFailsWhatIsUnderWay) {
    TestServer s;
    ClientOptions o;
    o.endpoint = s.endpoint();
    LoopClient c(s.loop, o);
    auto waiting = std::async(std::launch::async, [&] { return c.text("/slow?ms=20000"); });
    while (s.seen.running == 0)
        ::usleep(1000);
    s.loop.run_and_wait([&] { c.client->close(); });
    EXPECT_THAT(waiting.get(), HasSubstr("Cancelled"));
    EXPECT_THAT(c.text("/hello"), HasSubstr("Cancelled"));
}

TEST(HttpClient, ConnectTimesOut) {
    base::Loop loop("client");
    loop.start();
    ClientOptions o;
    o.endpoint = {"127.0.0.1", 1};
    {
        LoopClient c(loop, o);
        EXPECT_THAT(c.text("/"), HasSubstr("cannot connect to 127.0.0.1:1"));
    }
}

// With TLS 1.2, a server's first bytes may come together with the handshake's last ones.
TEST(HttpClient, GetsWhatComesWithTheEndOfTheHandshake) {
    const RawListener listener;
    auto context = TlsContext::for_server(server_tls(ClientAuth::kNone)).value();
    SSL_CTX_set_max_proto_version(context->native(), TLS1_2_VERSION);
    base::Loop loop("client");
    loop.start();
    ClientOptions o;
    o.endpoint = {"127.0.0.1", listener.port()};
    o.protocol = Protocol::kHttp2;
    o.tls = client_tls();
    LoopClient c(loop, o);
    auto call = std::async(std::launch::async, [&] { return c.send("GET", "/"); });
    {
        RawSocket server(listener);
        TlsSession tls(context, "");
        std::string got, wire;
        std::string_view plain;
        while (!tls.open()) {
            ASSERT_TRUE(tls.feed(server.read_some(), &plain, &wire));
            got += plain;
            if (tls.open()) {
                ASSERT_TRUE(tls.write(std::string("\0\0\0\x04\0\0\0\0\0", 9), &wire));
            }
            server.send(std::exchange(wire, {}));
        }
        const std::string acknowledged("\0\0\0\x04\x01\0\0\0\0", 9);
        for (std::string more = "-";
             !more.empty() && got.find(acknowledged) == std::string::npos;) {
            more = server.read_some();
            ASSERT_TRUE(tls.feed(more, &plain, &wire));
            got += plain;
        }
        EXPECT_NE(got.find(acknowledged), std::string::npos);
    }
    EXPECT_FALSE(call.get());
}

}  // namespace
}  // namespace net::test
