#include "net/server.h"

#include <gmock/gmock.h>

#include "base/file.h"
#include "base/random.h"
#include "net/accept_failures.h"
#include "test/net/support.h"

namespace net::test {
namespace {

using testing::EndsWith;
using testing::HasSubstr;
using testing::StartsWith;

// ---- curl, each of the ways in

class CurlVersions : public testing::TestWithParam<const char*> {
  protected:
    std::string go(TestServer& s, const std::string& path, const std::string& more = "") {
        return curl(std::string(GetParam()) + " " + more + " " + s.url(path));
    }
};

TEST_P(CurlVersions, GetPostStreamAndErrors) {
    TestServer s;
    EXPECT_EQ(go(s, "/hello"), "hello\n");
    EXPECT_EQ(go(s, "/echo", "--data-binary abc"), "abc");
    EXPECT_EQ(go(s, "/fast", "--data-binary xyz"), "fast:xyz");
    EXPECT_EQ(go(s, "/stream?n=4&size=3"), std::string(12, 'x'));
    EXPECT_EQ(go(s, "/stream?n=0"), "");
    EXPECT_EQ(go(s, "/none", "-o /dev/null -w '%{http_code}'"), "404");
    EXPECT_EQ(go(s, "/nothing", "-w '%{http_code}'"), "204");
    EXPECT_EQ(go(s, "/throw", "-o /dev/null -w '%{http_code}'"), "500");
    EXPECT_EQ(go(s, "/silent", "-o /dev/null -w '%{http_code}'"), "500");
    EXPECT_THAT(go(s, "/hello", "-I"), HasSubstr("content-length: 6"));
    EXPECT_THAT(go(s, "/stream", "-I"), HasSubstr(" 200"));
}

TEST_P(CurlVersions, LargeBodiesBothWays) {
    TestServer s;
    const std::string file = pki().dir + "/large";
    ASSERT_TRUE(base::write_file_atomic(file, std::string(900'000, 'q')));
    EXPECT_EQ(go(s, "/echo", "--data-binary @" + file), std::string(900'000, 'q'));
    EXPECT_EQ(go(s, "/echo", "-H 'expect: 100-continue' -T " + file), std::string(900'000, 'q'));
    const bool has_chunks = std::string(GetParam()) != "--http1.0";
    EXPECT_EQ(go(s, "/echo", "-H 'transfer-encoding: chunked' -T " + file),
              has_chunks ? std::string(900'000, 'q') : "unsupported transfer encoding\n");
    EXPECT_EQ(go(s, "/stream?n=500&size=100000").size(), 50'000'000U);
    EXPECT_LT(s.seen.peak.load(), 512U << 10);
}

TEST_P(CurlVersions, BodiesOverTheLimitAreRefused) {
    TestServer s;
    const std::string file = pki().dir + "/huge";
    ASSERT_TRUE(base::write_file_atomic(file, std::string(3 << 20, 'q')));
    EXPECT_THAT(go(s, "/echo", "-o /dev/null -w '%{http_code}' --data-binary @" + file),
                HasSubstr("413"));
    EXPECT_THAT(go(s, "/fast", "-o /dev/null -w '%{http_code}' --data-binary @" + file),
                HasSubstr("413"));
    EXPECT_EQ(go(s, "/hello"), "hello\n");
}

INSTANTIATE_TEST_SUITE_P(Clear, CurlVersions,
                         testing::Values("--http1.0", "--http1.1", "--http2-prior-knowledge"));

TEST(Server, GarbageClosesTheConnectionOnly) {
    ServerOptions o;
    o.header_timeout = base::Millis(300);
    TestServer s(o);
    base::Random random(7);
    for (int i = 0; i < 200; ++i) {
        RawSocket c(s.port());
        std::string bytes;
        if (i % 3 == 1) bytes = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
        if (i % 3 == 2)
            bytes = "POST /echo HTTP/1.1\r\nhost: x\r\ntransfer-encoding: chunked\r\n\r\n";
        for (std::uint64_t n = random.below(500); n > 0; --n)
            bytes.push_back(static_cast<char>(random.below(256)));
        c.send(bytes);
    }
    EXPECT_EQ(curl(s.url("/hello")), "hello\n");
    EXPECT_TRUE(eventually([&] { return s.stats().connections == 0; }));
    EXPECT_TRUE(eventually([&] { return s.seen.running == 0; }));
}

TEST(Server, ASlowHeaderAndAnIdleConnectionAreCutOff) {
    ServerOptions o;
    o.header_timeout = base::Millis(200);
    o.idle_timeout = base::Millis(400);
    TestServer s(o);
    RawSocket nothing(s.port());
    RawSocket half(s.port());
    half.send("GET /hello HTTP/1.1\r\nhost:");
    RawSocket idle(s.port());
    idle.send("GET /hello HTTP/1.1\r\nhost: x\r\n\r\n");
    idle.read_until("hello\n");
    RawSocket busy(s.port());
    busy.send("GET /slow?ms=1000 HTTP/1.1\r\nhost: x\r\n\r\n");
    EXPECT_TRUE(nothing.closed_within(2000));
    EXPECT_TRUE(half.closed_within(2000));
    EXPECT_TRUE(idle.closed_within(2000));
    EXPECT_THAT(busy.read_until("slow\n"), EndsWith("slow\n"));
}

TEST(Server, TooManyConnectionsAreClosedAtOnce) {
    ServerOptions o;
    o.max_connections = 2;
    TestServer s(o);
    RawSocket a(s.port());
    RawSocket b(s.port());
    ASSERT_TRUE(eventually([&] { return s.stats().connections == 2; }));
    EXPECT_EQ(recent_accept_failure(o.name), "");
    RawSocket c(s.port());
    EXPECT_TRUE(c.closed_within(2000));
    EXPECT_EQ(recent_accept_failure(o.name), "the connection limit is reached");
}

// ---- slow readers, clients that go

TEST(Server, ASlowReaderIsBoundedAndThenCutOff) {
    for (const bool h2 : {false, true}) {
        ServerOptions o;
        o.max_queued_per_stream = 1 << 20;
        TestServer s(o);
        // curl with a rate limit: takes its bytes, slowly.
        curl(std::string(h2 ? "--http2-prior-knowledge" : "--http1.1") +
             " --max-time 2 --limit-rate 10k -o /dev/null " + s.url("/flood"));
        EXPECT_EQ(s.seen.exhausted.load(), 1);
        EXPECT_LE(s.seen.peak.load(), (1U << 20) + (64U << 10) + 100);  // and one write
        EXPECT_GE(s.seen.peak.load(), 1U << 20);
    }
}

TEST(Server, OneWriteMayBeLargerThanWhatMayWait) {
    for (const char* version : {"--http1.1", "--http2-prior-knowledge"}) {
        ServerOptions o;
        o.max_queued_per_stream = o.max_queued_per_connection = 1 << 20;
        TestServer s(o);
        const std::string got =
            curl(std::string(version) + " -o /dev/null -w '%{http_code} %{size_download}' " +
                 s.url("/stream?n=3&size=3000000"));
        EXPECT_EQ(got, "200 9000000") << version;
    }
}

TEST(Server, AReaderThatTakesNothingIsEndedAfterTheStallTimeout) {
    ServerOptions o;
    o.stall_timeout = base::Millis(300);
    TestServer s(o);
    RawSocket c(s.port());
    c.shrink_receive_buffer();
    c.send("GET /stream?n=1000&size=100000 HTTP/1.1\r\nhost: x\r\n\r\n");
    EXPECT_TRUE(eventually([&] { return s.stats().requests == 1 && s.stats().connections == 0; }));
    EXPECT_TRUE(eventually([&] { return s.seen.running == 0; }));
}

TEST(Server, HandlersLearnThatTheClientIsGone) {
    TestServer s;
    for (const char* version : {"--http1.1", "--http2-prior-knowledge"}) {
        const int before = s.seen.closed;
        curl(std::string(version) + " --max-time 0.3 " + s.url("/watch"));
        EXPECT_TRUE(eventually([&] { return s.seen.closed == before + 1; })) << version;
    }
    EXPECT_TRUE(eventually([&] { return s.seen.running == 0; }));
    {
        RawSocket c(s.port());
        c.send("POST /duplex HTTP/1.1\r\nhost: x\r\ncontent-length: 10\r\n\r\nabc");
        c.read_until("abc");
    }
    EXPECT_TRUE(eventually([&] { return s.seen.cancelled == 1 && s.seen.running == 0; }));
}

// ---- shutdown

TEST(Server, DrainsRunningRequestsAndThenCloses) {
    for (const char* version : {"--http1.1", "--http2-prior-knowledge"}) {
        TestServer s;
        auto slow = std::async(std::launch::async, [&] {
            return curl(std::string(version) + " " + s.url("/slow?ms=400"));
        });
        auto watch = std::async(std::launch::async,
                                [&] { return curl(std::string(version) + " " + s.url("/watch")); });
        RawSocket idle(s.port());
        ASSERT_TRUE(eventually([&] { return s.seen.running == 2; }));
        s.stop(base::Millis(3600 * 1000));  // all of which would outlast the test
        EXPECT_EQ(slow.get(), "slow\n");
        EXPECT_THAT(watch.get(), EndsWith("bye\n"));
        EXPECT_TRUE(idle.closed_within(1000));
        EXPECT_THAT(curl(s.url("/hello")), StartsWith("curl: (7)"));
    }
}

TEST(Server, AnIdleClientCanReadItsLastResponseAfterTheStop) {
    TestServer s;
    RawSocket pooled(s.port());
    pooled.send("GET /slow?ms=1 HTTP/1.1\r\nhost: x\r\n\r\n");
    ASSERT_TRUE(eventually([&] {
        const ServerStats stats = s.stats();
        return stats.requests == 1 && stats.active_exchanges == 0;
    }));
    s.stop(base::Millis(3600 * 1000));
    EXPECT_THAT(pooled.read_all(), EndsWith("slow\n"));
}

TEST(Server, EndsWhatDoesNotEndByItself) {
    TestServer s;
    RawSocket c(s.port());
    c.send("GET /slow?ms=60000 HTTP/1.1\r\nhost: x\r\n\r\n");
    ASSERT_TRUE(eventually([&] { return s.seen.running == 1; }));
    s.stop(base::Millis(100));
    EXPECT_EQ(s.seen.closed.load(), 1);
    EXPECT_EQ(s.seen.running.load(), 0);
    EXPECT_TRUE(c.closed_within(1000));
}

TEST(Server, SaysWhenTheAddressIsTaken) {
    TestServer s;
    base::Loop loop("other");
    ServerOptions o;
    o.port = s.port();
    Server second(loop, o, {});
    const auto port = second.listen();
    ASSERT_FALSE(port);
    EXPECT_EQ(port.error().code, base::Code::kUnavailable);
    EXPECT_THAT(port.error().message, HasSubstr("in use"));
}

}  // namespace
}  // namespace net::test
