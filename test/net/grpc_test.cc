#include "net/grpc.h"

#include <gmock/gmock.h>

#include <future>

#include "base/file.h"
#include "test/net/support.h"

namespace net::test {
namespace {

using testing::HasSubstr;

class LoopChannel {
  public:
    LoopChannel(base::Loop& loop, GrpcChannelOptions options) : loop_(loop) {
        loop_.run_and_wait([&] { channel = std::make_unique<GrpcChannel>(loop_, options); });
    }
    ~LoopChannel() {
        loop_.run_and_wait([&] { channel.reset(); });
    }
    base::Result<std::string> call(std::string path, std::string message,
                                   base::Millis deadline = base::Millis(10'000),
                                   Headers metadata = {}) {
        return run(loop_, channel->call(std::move(path), std::move(message), deadline,
                                        std::move(metadata)));
    }
    std::unique_ptr<GrpcChannel> channel;

  private:
    base::Loop& loop_;
};

GrpcChannelOptions to(const TestServer& s) {
    GrpcChannelOptions o;
    o.endpoints = {s.endpoint()};
    return o;
}

TEST(Grpc, UnaryCalls) {
    TestServer s;
    LoopChannel c(s.loop, to(s));
    EXPECT_EQ(c.call("/t.T/Echo", "hello").value(), "hello");
    EXPECT_EQ(c.call("/t.T/Echo", "").value(), "");
    const std::string large(1'000'000, 'x');
    EXPECT_EQ(c.call("/t.T/Echo", large).value(), large);
    EXPECT_EQ(c.call("/t.T/Token", "", base::Millis(5000), Headers{{"token", "t1"}}).value(), "t1");
    EXPECT_EQ(s.stats().accepted, 1U);
}

TEST(Grpc, ErrorsCarryCodeAndMessage) {
    TestServer s;
    LoopChannel c(s.loop, to(s));
    const auto failed = c.call("/t.T/Fail", "100 % ü\n");
    ASSERT_FALSE(failed);
    EXPECT_EQ(failed.error().code, base::Code::kFailedPrecondition);
    EXPECT_EQ(failed.error().message, "100 % ü\n");
    EXPECT_TRUE(maybe_processed(failed.error()));
    const auto unknown = c.call("/t.T/None", "");
    ASSERT_FALSE(unknown);
    EXPECT_EQ(unknown.error().code, base::Code::kUnimplemented);
    EXPECT_EQ(unknown.error().message, "unknown method /t.T/None");
    const auto dropped = c.call("/t.T/Drop", "");
    ASSERT_FALSE(dropped);
    EXPECT_EQ(dropped.error().code, base::Code::kInternal);
    const auto large = c.call("/t.T/Echo", std::string(2 << 20, 'x'));
    ASSERT_FALSE(large);
    EXPECT_EQ(large.error().code, base::Code::kResourceExhausted);
}

TEST(Grpc, DeadlinesEndTheCallOnBothSides) {
    TestServer s;
    LoopChannel c(s.loop, to(s));
    const auto late = c.call("/t.T/Never", "", base::Millis(100));
    ASSERT_FALSE(late);
    EXPECT_EQ(late.error().code, base::Code::kDeadlineExceeded);
    EXPECT_TRUE(eventually([&] { return s.seen.closed == 1; }));
    // As clients write the year 9999, and the longest that there is.
    for (const base::Millis far :
         {base::Millis(std::chrono::hours(2'562'048)), base::Millis::max()})
        EXPECT_EQ(c.call("/t.T/Echo", "x", far).value(), "x");
    EXPECT_EQ(c.call("/t.T/Echo", "x", base::Millis(5000), Headers{{"grpc-timeout", "99999999H"}})
                  .value(),
              "x");
}

// A company's authority is often signed by its root, which nobody names.
TEST(Grpc, AnAuthorityThatAnotherOneSignedIsBelievedByBothSides) {
    CertificateSpec spec;
    spec.common_name = "intermediate";
    spec.authority = true;
    const KeyPair ca = issue_certificate(make_ca("root").value(), spec).value();
    spec.authority = false;
    spec.common_name = "member";
    spec.ip_addresses = {"127.0.0.1"};
    spec.server = spec.client = true;
    const KeyPair pair = issue_certificate(ca, spec).value();
    const auto text = [](const std::string& pem) { return PemSource::from_text(pem); };
    ServerOptions o;
    o.tls = ServerTls{
        text(pair.certificate), text(pair.key), {text(ca.certificate)}, ClientAuth::kRequire};
    TestServer s(o);
    GrpcChannelOptions options = to(s);
    options.tls = ClientTls{text(ca.certificate), text(pair.certificate), text(pair.key)};
    EXPECT_EQ(LoopChannel(s.loop, options).call("/t.T/Echo", "x").value(), "x");
    // Who knows only the root needs the intermediate one, which does not come along.
    options.tls->ca = text(pki().ca.certificate);
    EXPECT_FALSE(LoopChannel(s.loop, options).call("/t.T/Echo", "x", base::Millis(500)));
}

std::string framed_file(std::string_view name, std::string bytes) {
    const std::string file = pki().dir + "/" + std::string(name);
    FILE* f = std::fopen(file.c_str(), "w");
    std::fwrite(bytes.data(), 1, bytes.size(), f);
    std::fclose(f);
    return file;
}

TEST(Grpc, OnTheWireAsCurlSeesIt) {
    TestServer s;
    const auto post = [&](const std::string& file, const std::string& path,
                          const std::string& more = "") {
        return curl(
            "--http2-prior-knowledge -i -H 'content-type: application/grpc' -H 'te: "
            "trailers' --data-binary @" +
            file + " " + more + " " + s.url(path));
    };
    const std::string good = framed_file("good", grpc_frame("abc"));
    EXPECT_THAT(post(good, "/t.T/Echo"),
                AllOf(HasSubstr("content-type: application/grpc"), HasSubstr("grpc-status: 0"),
                      HasSubstr(std::string("\0\0\0\0\3abc", 8))));
    std::string zipped = grpc_frame(shell("printf abc | gzip -c"));
    zipped[0] = 1;
    const std::string as_gzip = "-H 'grpc-encoding: gzip' ";
    const std::string file = framed_file("zipped", zipped);
    EXPECT_THAT(post(file, "/t.T/Echo", as_gzip), HasSubstr(std::string("\0\0\0\0\3abc", 8)));
    EXPECT_THAT(post(file, "/t.T/Chat", as_gzip), HasSubstr("abc"));
    EXPECT_THAT(post(file, "/t.T/Echo"), HasSubstr("grpc-status: 13"));
    EXPECT_THAT(post(file, "/t.T/Echo", "-H 'grpc-encoding: snappy'"),
                HasSubstr("grpc-status: 12"));
    std::string bomb = grpc_frame(shell("head -c 50000000 /dev/zero | gzip -c"));
    bomb[0] = 1;
    for (const char* path : {"/t.T/Echo", "/t.T/Chat"})
        EXPECT_THAT(post(framed_file("bomb", bomb), path, as_gzip), HasSubstr("grpc-status: 8"));
    bomb.resize(100);
    grpc_write_prefix(bomb.data(), 95);
    bomb[0] = 1;
    EXPECT_THAT(post(framed_file("cut", bomb), "/t.T/Echo", as_gzip), HasSubstr("grpc-status: 13"));
    EXPECT_THAT(post(framed_file("short", "abc"), "/t.T/Echo"), HasSubstr("grpc-status: 13"));
    EXPECT_THAT(post(framed_file("two", grpc_frame("a") + grpc_frame("b")), "/t.T/Echo"),
                HasSubstr("grpc-status: 13"));
    EXPECT_THAT(post(good, "/t.T/Never", "-H 'grpc-timeout: 100m'"), HasSubstr("grpc-status: 4"));
    EXPECT_THAT(post(framed_file("late", grpc_frame("x")), "/t.T/Nope"),
                HasSubstr("grpc-status: 12"));
    EXPECT_EQ(curl(s.url("/hello")), "hello\n");  // other HTTP on the same port
}

base::Awaitable<std::string> chat(GrpcChannel* channel, bool fail) {
    auto opened = co_await channel->open("/t.T/Chat", base::Millis(5000));
    if (!opened) co_return opened.error().to_string();
    auto stream = *opened;
    std::string out;
    for (const char* word : {"one", "two", "three"}) {
        if (!stream->write(word)) co_return "cannot write";
        auto answer = co_await stream->read();
        if (!answer || !*answer) co_return "no answer";
        out += **answer + ";";
    }
    if (fail) {
        (void)stream->write("fail");
    } else {
        (void)stream->write(std::string(500'000, 'x'));
        stream->half_close();
        auto large = co_await stream->read();
        if (!large || !*large || (*large)->size() != 500'004) co_return "large failed";
    }
    auto end = co_await stream->read();
    if (!end) co_return out + end.error().to_string();
    co_return out + (*end ? "more" : "end");
}

TEST(Grpc, BidirectionalStreams) {
    TestServer s;
    LoopChannel c(s.loop, to(s));
    EXPECT_EQ(run(s.loop, chat(c.channel.get(), false)), "re: one;re: two;re: three;end");
    EXPECT_EQ(run(s.loop, chat(c.channel.get(), true)),
              "re: one;re: two;re: three;OutOfRange: as you wish: 100 % ü");
}

base::Awaitable<int> count(GrpcChannel* channel, int n) {
    auto opened = co_await channel->open("/t.T/Count", base::Millis(5000));
    if (!opened) co_return -1;
    auto stream = *opened;
    (void)stream->write(std::to_string(n));
    stream->half_close();
    for (int i = 0;; ++i) {
        auto message = co_await stream->read();
        if (!message) co_return -2;
        if (!*message) co_return i;
        if (**message != std::to_string(i)) co_return -3;
    }
}

TEST(Grpc, AServerStreamKeepsItsOrder) {
    TestServer s;
    LoopChannel c(s.loop, to(s));
    EXPECT_EQ(run(s.loop, count(c.channel.get(), 50'000)), 50'000);
    EXPECT_EQ(run(s.loop, count(c.channel.get(), 0)), 0);
}

base::Awaitable<void> abandon(GrpcChannel* channel) {
    auto opened = co_await channel->open("/t.T/Chat", base::Millis(5000));
    if (!opened) co_return;
    auto stream = *opened;
    (void)stream->write("x");
    (void)co_await stream->read();
}

TEST(Grpc, DroppingAStreamCancelsItOnTheServer) {
    TestServer s;
    LoopChannel c(s.loop, to(s));
    run(s.loop, abandon(c.channel.get()));
    EXPECT_TRUE(eventually([&] { return s.seen.closed == 1 && s.seen.cancelled == 1; }));
}

TEST(Grpc, ManyCallsShareOneConnection) {
    TestServer s;
    LoopChannel c(s.loop, to(s));
    std::atomic<int> good{0};
    s.loop.run_and_wait([&] {
        for (int i = 0; i < 5000; ++i)
            c.channel->call_async("/t.T/Echo", std::to_string(i), base::Millis(20'000), {},
                                  [&good, i](base::Result<std::string> r) {
                                      if (r && *r == std::to_string(i)) ++good;
                                  });
    });
    EXPECT_TRUE(eventually([&] { return good == 5000; }));
    EXPECT_EQ(s.stats().accepted, 1U);
}

TEST(GrpcChannel, GoesToTheNextEndpointAndBack) {
    auto a = std::make_unique<TestServer>();
    TestServer b;
    base::Loop loop("client");
    loop.start();
    GrpcChannelOptions o;
    o.endpoints = {{"127.0.0.1", 1}, a->endpoint(), b.endpoint()};
    {
        LoopChannel c(loop, o);
        EXPECT_EQ(c.call("/t.T/Echo", "1").value(), "1");
        EXPECT_EQ(a->stats().requests, 1U);
        const std::uint16_t port = a->port();
        a.reset();
        EXPECT_TRUE(eventually([&] {
            bool on = true;
            loop.run_and_wait([&] { on = c.channel->connected(); });
            return !on;
        }));
        EXPECT_EQ(c.call("/t.T/Echo", "2").value(), "2");
        EXPECT_EQ(b.stats().requests, 1U);
        ServerOptions again;
        again.port = port;
        a = std::make_unique<TestServer>(again);
        loop.run_and_wait([&] { c.channel->rotate(); });
        EXPECT_EQ(c.call("/t.T/Echo", "3").value(), "3");
        EXPECT_EQ(a->stats().requests, 1U);
    }
}

TEST(GrpcChannel, WaitsForAServerAndSaysThatNothingWasSent) {
    base::Loop loop("client");
    loop.start();
    GrpcChannelOptions o;
    std::uint16_t port = 0;
    {
        TestServer s;
        port = s.port();
    }
    o.endpoints = {{"127.0.0.1", port}};
    LoopChannel c(loop, o);
    const auto none = c.call("/t.T/Echo", "1", base::Millis(200));
    ASSERT_FALSE(none);
    EXPECT_EQ(none.error().code, base::Code::kUnavailable);
    EXPECT_FALSE(maybe_processed(none.error()));
    auto waiting = std::async(std::launch::async, [&] { return c.call("/t.T/Echo", "2"); });
    ::usleep(300'000);
    ServerOptions so;
    so.port = port;
    TestServer s(so);
    EXPECT_EQ(waiting.get().value(), "2");
}

TEST(GrpcChannel, ABrokenConnectionFailsCallsThatMayHaveBeenProcessed) {
    auto s = std::make_unique<TestServer>();
    base::Loop loop("client");
    loop.start();
    LoopChannel c(loop, to(*s));
    auto waiting = std::async(std::launch::async,
                              [&] { return c.call("/t.T/Never", "", base::Millis(20'000)); });
    ASSERT_TRUE(eventually([&] { return s->stats().requests == 1; }));
    s.reset();
    const auto r = waiting.get();
    ASSERT_FALSE(r);
    EXPECT_TRUE(maybe_processed(r.error()));
}

TEST(GrpcChannel, RetriesWithTheRenewedCertificateWhenTheOldOneHasExpired) {
    ServerOptions so;
    so.tls = server_tls(ClientAuth::kRequire);
    TestServer s(so);
    const std::string file = pki().dir + "/renewed.pem";
    const auto show = [&](const KeyPair& pair) {
        ASSERT_TRUE(base::write_file_atomic(file, pair.certificate + pair.key));
    };
    CertificateSpec spec;
    spec.common_name = "alice";
    spec.client = true;
    spec.validity = std::chrono::seconds(4);
    show(issue_certificate(pki().ca, spec).value());
    GrpcChannelOptions o = to(s);
    o.tls = client_tls();
    o.tls->certificate = o.tls->key = PemSource::from_file(file);
    LoopChannel c(s.loop, o);
    ASSERT_TRUE(c.call("/t.T/Echo", "1"));
    show(pki().alice);
    EXPECT_TRUE(eventually([&] {
        const auto echoed = c.call("/t.T/Echo", "2");
        EXPECT_EQ(echoed ? *echoed : echoed.error().message, "2");
        return s.stats().accepted == 2;
    }));
}

TEST(GrpcChannel, NoticesAPeerThatDoesNotAnswer) {
    const RawListener listener;  // never accepts: the kernel takes the connection
    base::Loop loop("client");
    loop.start();
    GrpcChannelOptions o;
    o.endpoints = {{"127.0.0.1", listener.port()}};
    o.ping_interval = base::Millis(100);
    o.ping_timeout = base::Millis(100);
    LoopChannel c(loop, o);
    const auto r = c.call("/t.T/Echo", "1", base::Millis(20'000));
    ASSERT_FALSE(r);
    EXPECT_THAT(r.error().message, HasSubstr("PING"));
}

// Opens a stream and waits for a message.
base::Awaitable<std::string> first_message(GrpcChannel* channel) {
    auto stream = co_await channel->open("/t.T/Chat", base::Millis(20'000));
    if (!stream) co_return "not opened";
    auto message = co_await (*stream)->read();
    co_return message ? "a message" : message.error().message;
}

TEST(GrpcChannel, NoticesThatAServerIsSilentAfterItsGoaway) {
    const RawListener listener;
    base::Loop loop("client");
    loop.start();
    GrpcChannelOptions o;
    o.endpoints = {{"127.0.0.1", listener.port()}};
    o.ping_interval = o.ping_timeout = base::Millis(500);
    LoopChannel c(loop, o);
    auto read =
        std::async(std::launch::async, [&] { return run(loop, first_message(c.channel.get())); });
    RawSocket server(listener);
    server.send(std::string("\0\0\0\x04\0\0\0\0\0", 9));      // SETTINGS
    server.read_until(std::string("\x01\x04\0\0\0\x01", 6));  // HEADERS of stream 1
    server.send(
        std::string("\0\0\x08\x07\0\0\0\0\0\0\0\0\x01\0\0\0\0", 17));  // GOAWAY after stream 1
    EXPECT_THAT(read.get(), HasSubstr("PING"));
}

TEST(GrpcChannel, OverMutualTls) {
    ServerOptions so;
    so.tls = server_tls(ClientAuth::kRequire);
    TestServer s(so);
    GrpcChannelOptions o = to(s);
    o.tls = client_tls(&pki().alice);
    LoopChannel c(s.loop, o);
    EXPECT_EQ(c.call("/t.T/Echo", "safe").value(), "safe");
    EXPECT_EQ(run(s.loop, chat(c.channel.get(), false)), "re: one;re: two;re: three;end");
}

}  // namespace
}  // namespace net::test
