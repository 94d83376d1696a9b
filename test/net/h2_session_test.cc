#include "net/h2_session.h"

#include <gtest/gtest.h>

namespace {

// Both sides keep what they were told.
class Stream final : public net::H2Stream {
  public:
    void on_header(net::Rcbuf, net::Rcbuf) override {}
    void on_headers_end() override { headers = true; }
    void on_chunk(std::string_view bytes) override { body.append(bytes); }
    void on_end_stream() override { ended = true; }
    void on_stream_close(std::uint32_t code) override {
        closed = true;
        why = code;
    }

    void send(std::string bytes) {
        push_body(net::share(std::move(bytes)));
        end_body(Tail::kNone);
    }

    std::string body;
    bool headers = false;
    bool ended = false;
    bool closed = false;
    std::uint32_t why = 0;
};

class Session final : public net::H2Session {
  public:
    explicit Session(const Settings& settings) : H2Session(settings) {}
    ~Session() override { close_all_streams(NGHTTP2_CANCEL); }
    void session_has_output() override {}
    net::H2Stream* on_new_stream(std::int32_t) override { return &stream; }
    void on_goaway(std::uint32_t, std::string_view) override { told_to_go = true; }

    Stream stream;
    bool told_to_go = false;
};

constexpr std::uint32_t kWindow = 16 << 20;
constexpr std::size_t kFrame = 16 << 10;

const std::vector<nghttp2_nv> kRequest = {
    net::h2_field(":method", "GET"), net::h2_field(":scheme", "http"),
    net::h2_field(":authority", "a"), net::h2_field(":path", "/")};

// All that one has for the other now; the size of the largest burst.
std::size_t carry(Session& from, Session& to, std::size_t burst) {
    std::size_t largest = 0;
    for (;;) {
        std::string out;
        from.produce(&out, burst);
        if (out.empty()) return largest;
        largest = std::max(largest, out.size());
        EXPECT_TRUE(to.receive(out));
    }
}

TEST(H2SessionTest, ALongBodyLeavesInBurstsHoweverLargeThePeersWindowIs) {
    Session server({.server = true});
    Session client({.server = false, .stream_window = kWindow, .connection_window = kWindow});
    ASSERT_TRUE(client.submit_request(&client.stream, kRequest, false));
    carry(client, server, 1 << 20);
    ASSERT_TRUE(server.stream.ended);

    const std::string body(10 << 20, 'b');
    server.submit_response(&server.stream, {net::h2_field(":status", "200")}, true);
    server.stream.send(body);
    EXPECT_EQ(server.growing_bytes(), 0U);
    const std::size_t burst = 128 << 10;
    EXPECT_LE(carry(server, client, burst), burst + kFrame + 9);
    EXPECT_TRUE(client.stream.ended);
    EXPECT_TRUE(client.stream.body == body);
    EXPECT_EQ(server.growing_bytes(), 0U);
}

// The peer is told that nothing was done of it, and asks again elsewhere.
TEST(H2SessionTest, WhatComesWhileGoawayIsNotYetSentIsRefused) {
    Session server({.server = true});
    Session client({.server = false});
    carry(client, server, 1 << 20);
    carry(server, client, 1 << 20);
    ASSERT_TRUE(client.submit_request(&client.stream, kRequest, false));
    server.goaway(NGHTTP2_NO_ERROR);
    carry(client, server, 1 << 20);
    EXPECT_FALSE(server.stream.headers);
    EXPECT_EQ(server.open_streams(), 0U);
    carry(server, client, 1 << 20);
    EXPECT_TRUE(client.told_to_go);
    EXPECT_TRUE(client.stream.closed);
    EXPECT_EQ(client.stream.why, static_cast<std::uint32_t>(NGHTTP2_REFUSED_STREAM));
}

// Contexts that end reset their calls; how many are too many is the server's to say.
TEST(H2SessionTest, ManyResetsAreNoReasonToGo) {
    Session server({.server = true});
    Session client({.server = false});
    for (int i = 0; i < 3000; ++i) {
        Stream cancelled;
        ASSERT_TRUE(client.submit_request(&cancelled, kRequest, false));
        carry(client, server, 1 << 20);
        client.reset_stream(&cancelled, NGHTTP2_CANCEL);
        carry(client, server, 1 << 20);
        ASSERT_TRUE(cancelled.closed);
    }
    carry(server, client, 1 << 20);
    EXPECT_FALSE(client.told_to_go);
}

TEST(H2SessionTest, RejectsFramesThatNghttp2WouldDrop) {
    using namespace std::string_literals;
    const std::string data = "\0\0\1\0\0\0\0\0\1x"s, priority = "\0\0\5\2\0\0\0\0\3\0\0\0\3\1"s;
    Session server({.server = true});
    Session client({.server = false});
    ASSERT_TRUE(client.submit_request(&client.stream, kRequest, false));
    carry(client, server, 1 << 20);
    carry(server, client, 1 << 20);
    client.reset_stream(&client.stream, NGHTTP2_CANCEL);
    std::string in, out;
    client.produce(&in, 1 << 20);
    ASSERT_TRUE(server.receive(in + data + data));
    server.produce(&out, 1 << 20);
    // nghttp2 1.68 does not reset a closed stream.
    if (NGHTTP2_VERSION_NUM < 0x014400 || !out.empty()) {
        EXPECT_EQ(out, "\0\0\4\3\0\0\0\0\1\0\0\0\5"s) << "one RST_STREAM with STREAM_CLOSED";
    }
    ASSERT_TRUE(server.receive(priority));
    carry(server, client, 1 << 20);
    EXPECT_TRUE(client.told_to_go);
}

// An answer to a client that opens no window would be kept for ever.
TEST(H2SessionTest, AnAnswerThatThePeerDoesNotTakeIsGivenUp) {
    using std::chrono::seconds;
    Session server({.server = true});
    Session client({.server = false, .stream_window = 100'000});
    ASSERT_TRUE(client.submit_request(&client.stream, kRequest, false));
    carry(client, server, 1 << 20);
    server.submit_response(&server.stream, {net::h2_field(":status", "200")}, true);
    server.stream.send(std::string(250'000, 'b'));
    base::SteadyTime now{seconds(1000)};
    const auto pass = [&](seconds time) {
        server.reset_stalled(now, seconds(60));
        carry(server, client, 1 << 20);
        now += time;
    };
    // It takes some now and then.
    pass(seconds(1));
    pass(seconds(50));
    client.consume(&client.stream, 100'000);
    carry(client, server, 1 << 20);
    pass(seconds(50));
    pass(seconds(50));
    EXPECT_FALSE(server.stream.closed);
    EXPECT_EQ(client.stream.body.size(), 200'000U);
    pass(seconds(50));
    pass(seconds(0));
    EXPECT_TRUE(server.stream.closed);
    EXPECT_EQ(server.stream.stream_queued(), 0U);
    EXPECT_EQ(client.stream.why, static_cast<std::uint32_t>(NGHTTP2_CANCEL));
}

}  // namespace
