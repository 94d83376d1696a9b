#include <gmock/gmock.h>

#include "net/server.h"
#include "test/net/support.h"

namespace net::test {
namespace {

using testing::EndsWith;
using testing::HasSubstr;
using testing::StartsWith;

TEST(ServerH1, KeepsAliveAndAnswersPipelinedRequestsInOrder) {
    TestServer s;
    RawSocket c(s.port());
    std::string burst;
    for (int i = 0; i < 50; ++i)
        burst +=
            "GET /slow?ms=1 HTTP/1.1\r\nhost: x\r\n\r\n"
            "POST /echo HTTP/1.1\r\nhost: x\r\ncontent-length: 3\r\n\r\n" +
            std::to_string(100 + i);
    c.send(burst);
    for (int i = 0; i < 50; ++i) {
        EXPECT_THAT(c.read_until("slow\n"), HasSubstr("200 OK"));
        EXPECT_THAT(c.read_until(std::to_string(100 + i)), EndsWith(std::to_string(100 + i)));
    }
    c.send("GET /hello HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n");
    EXPECT_THAT(c.read_all(), EndsWith("hello\n"));
    EXPECT_EQ(s.stats().accepted, 1U);
}

TEST(ServerH1, ARequestBehindALargeAnswerIsAnsweredHoweverThatOneIsTaken) {
    TestServer s;
    for (std::size_t size = 1'300'000; size < 6'000'000; size += 400'000) {
        RawSocket c(s.port());
        c.shrink_receive_buffer(64 << 10);
        c.send("GET /large?size=" + std::to_string(size) +
               " HTTP/1.1\r\nhost: x\r\n\r\nGET /hello HTTP/1.1\r\nhost: x\r\n\r\n");
        ::usleep(20'000);  // the socket gets full
        EXPECT_TRUE(c.read_until("hello\n").ends_with("hello\n")) << size;
    }
}

TEST(ServerH1, ContinuesOnlyWhenTheBodyIsWanted) {
    TestServer s;
    RawSocket wanted(s.port());
    wanted.send(
        "POST /echo HTTP/1.1\r\nhost: x\r\nexpect: 100-continue\r\ncontent-length: 2\r\n\r\n");
    EXPECT_EQ(wanted.read_until("\r\n\r\n"), "HTTP/1.1 100 Continue\r\n\r\n");
    wanted.send("ok");
    EXPECT_THAT(wanted.read_until("ok"), AllOf(StartsWith("HTTP/1.1 200"), EndsWith("\r\nok")));
    RawSocket unwanted(s.port());
    unwanted.send(
        "POST /hello HTTP/1.1\r\nhost: x\r\nexpect: 100-continue\r\ncontent-length: 2\r\n\r\n");
    EXPECT_THAT(unwanted.read_all(), AllOf(StartsWith("HTTP/1.1 200"), EndsWith("hello\n"),
                                           HasSubstr("connection: close")));
    RawSocket other(s.port());
    other.send("POST /echo HTTP/1.1\r\nhost: x\r\nexpect: magic\r\ncontent-length: 2\r\n\r\nok");
    EXPECT_THAT(other.read_all(), StartsWith("HTTP/1.1 417"));
}

TEST(ServerH1, TakesTheAbsoluteFormAndOneHost) {
    TestServer s;
    const auto ask = [&s](const std::string& target, const std::string& hosts) {
        RawSocket c(s.port());
        c.send("GET " + target + " HTTP/1.1\r\n" + hosts + "connection: close\r\n\r\n");
        return c.read_all().substr(9, 3);
    };
    EXPECT_EQ(ask("http://x/hello", "host: x\r\n"), "200");
    EXPECT_EQ(ask("HTTPS://x:1/stream?n=0", "host: y\r\n"), "200");
    EXPECT_EQ(ask("http://x", "host: x\r\n"), "404");
    EXPECT_EQ(ask("http://x/hello", ""), "400");
    EXPECT_EQ(ask("/hello", "host: x\r\nhost: x\r\n"), "400");
}

TEST(ServerH1, ChunksAndTrailersOnTheWire) {
    TestServer s;
    RawSocket c(s.port());
    c.send("GET /stream?n=2&size=3 HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n");
    const std::string all = c.read_all();
    EXPECT_THAT(all, HasSubstr("transfer-encoding: chunked\r\n"));
    EXPECT_THAT(all, EndsWith("\r\n\r\n3\r\nxxx\r\n3\r\nxxx\r\n0\r\nx-count: 2\r\n\r\n"));
}

TEST(ServerH1, AnUnwantedBodyIsSkippedAndTheConnectionGoesOn) {
    TestServer s;
    RawSocket c(s.port());
    c.send("POST /hello HTTP/1.1\r\nhost: x\r\ncontent-length: 100000\r\n\r\n");
    EXPECT_THAT(c.read_until("hello\n"), HasSubstr("200"));
    c.send(std::string(100000, 'x') + "GET /version HTTP/1.1\r\nhost: x\r\n\r\n");
    EXPECT_THAT(c.read_until("\r\n\r\n1"), EndsWith("\r\n\r\n1"));
}

TEST(ServerH1, AClientThatHasHalfClosedGetsItsAnswer) {
    TestServer s;
    RawSocket c(s.port());
    c.send("GET /slow?ms=50 HTTP/1.1\r\nhost: x\r\n\r\n");
    c.half_close();
    EXPECT_THAT(c.read_all(), EndsWith("slow\n"));
}

TEST(ServerH1, TheHandlerLearnsThatAWaitingClientHasClosed) {
    TestServer s;
    {
        RawSocket c(s.port());
        c.send("GET /slow?ms=3600000 HTTP/1.1\r\nhost: x\r\n\r\n");
        ASSERT_TRUE(eventually([&] { return s.seen.running == 1; }));
        EXPECT_EQ(s.seen.closed.load(), 0);
    }
    EXPECT_TRUE(eventually([&] { return s.seen.closed == 1; }));
}

TEST(ServerH1, RejectsASpaceBeforeTheColonOfAHeader) {
    TestServer s;
    RawSocket socket(s.port());
    socket.send("POST /hello HTTP/1.1\r\nHost: x\r\nTransfer-Encoding : chunked\r\n\r\n0\r\n\r\n");
    EXPECT_THAT(socket.read_all(), StartsWith("HTTP/1.1 400"));
}

TEST(ServerH1, RefusesRequestsWithoutHostAndWithTooMuchHeader) {
    TestServer s;
    RawSocket no_host(s.port());
    no_host.send("GET /hello HTTP/1.1\r\n\r\n");
    EXPECT_THAT(no_host.read_all(), StartsWith("HTTP/1.1 400"));
    RawSocket large(s.port());
    large.send("GET /hello HTTP/1.1\r\nhost: x\r\nx: " + std::string(100'000, 'y') + "\r\n\r\n");
    EXPECT_THAT(large.read_all(), StartsWith("HTTP/1.1 431"));
    RawSocket many(s.port());
    std::string fields;
    for (int i = 0; i < 2048; ++i)
        fields += "a:\r\n";
    many.send("GET /hello HTTP/1.1\r\nhost: x\r\nconnection: close\r\n" + fields + "\r\n");
    EXPECT_THAT(many.read_all(), StartsWith("HTTP/1.1 431"));
    RawSocket bad_chunk(s.port());
    bad_chunk.send("POST /echo HTTP/1.1\r\nhost: x\r\ntransfer-encoding: chunked\r\n\r\nzz\r\n");
    EXPECT_THAT(bad_chunk.read_all(), StartsWith("HTTP/1.1 400"));
    EXPECT_EQ(curl(s.url("/hello")), "hello\n");
}

}  // namespace
}  // namespace net::test
