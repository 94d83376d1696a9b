// Connections that become something else than HTTP, and requests that have one to themselves.

#include "base/bytes.h"
#include "net/websocket.h"
#include "test/net/support.h"

namespace net {
namespace {

using test::RawSocket;
using test::TestServer;

constexpr const char* kShout =
    "GET /shout HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: shout\r\n\r\n";

TEST(Upgrade, BytesPassBothWays) {
    TestServer s;
    RawSocket c(s.port());
    c.send(std::string(kShout) + "early ");
    const std::string head = c.read_until("\r\n\r\n");
    EXPECT_TRUE(head.starts_with("HTTP/1.1 101 Switching Protocols\r\n")) << head;
    EXPECT_NE(head.find("connection: Upgrade\r\n"), head.npos) << head;
    EXPECT_EQ(c.read_until("EARLY "), "EARLY ");
    c.send("GET / HTTP/1.1\r\n\r\n");
    EXPECT_EQ(c.read_until("\r\n\r\n"), "GET / HTTP/1.1\r\n\r\n");
    c.send("quit");
    EXPECT_EQ(c.read_all(), "QUIT");
}

TEST(Upgrade, AClientThatGoesEndsIt) {
    TestServer s;
    {
        RawSocket c(s.port());
        c.send(kShout);
        c.read_until("\r\n\r\n");
    }
    EXPECT_TRUE(test::eventually([&] { return s.seen.running == 0; }));
    EXPECT_TRUE(test::eventually([&] { return s.stats().connections == 0; }));
}

TEST(Upgrade, WhoReadsNothingHoldsLittleAndIsWaitedFor) {
    ServerOptions options;
    options.stall_timeout = base::Millis(100);
    TestServer s(options);
    RawSocket c(s.port());
    c.shrink_receive_buffer();
    c.send(kShout);
    c.read_until("\r\n\r\n");
    // Until nobody takes more.
    while (c.send_within(std::string(64 << 10, 'a'), 300)) {
    }
    ::usleep(500'000);
    EXPECT_EQ(s.stats().connections, 1U);
    EXPECT_EQ(c.read_some().substr(0, 3), "AAA");
}

base::Awaitable<std::string> read_all(std::shared_ptr<ResponseStream> stream) {
    std::string out;
    for (;;) {
        const auto piece = co_await stream->read_some();
        if (!piece) co_return out + "<" + piece.error().message + ">";
        if (!*piece) co_return out;
        out += **piece;
    }
}

struct ClientOf {
    explicit ClientOf(TestServer& s, bool tls = false) : loop(s.loop) {
        ClientOptions options;
        options.endpoint = s.endpoint();
        if (tls) options.tls = test::client_tls();
        loop.run_and_wait([&] { client = std::make_unique<HttpClient>(loop, options); });
    }
    ~ClientOf() {
        loop.run_and_wait([&] { client.reset(); });
    }
    base::Loop& loop;
    std::unique_ptr<HttpClient> client;
};

base::Awaitable<std::string> shout(HttpClient* client, std::string text) {
    Request request;
    request.target = "/shout";
    request.headers = {{"connection", "Upgrade"}, {"upgrade", "shout"}};
    auto stream = co_await client->connect(std::move(request));
    if (!stream) co_return stream.error().message;
    (void)(*stream)->write(std::move(text));
    if (auto done = co_await (*stream)->answered(); !done) co_return done.error().message;
    std::shared_ptr<ResponseStream> answer = *stream;
    co_return std::to_string((*stream)->status()) + " " + co_await read_all(answer);
}

TEST(Duplex, UpgradesInClearTextAndByTls) {
    for (const bool tls : {false, true}) {
        ServerOptions options;
        if (tls) options.tls = test::server_tls(ClientAuth::kNone);
        TestServer s(options);
        ClientOf c(s, tls);
        EXPECT_EQ(test::run(s.loop, shout(c.client.get(), "hello, quit")), "101 HELLO, QUIT");
        const std::string large(3 << 20, 'x');
        const auto back = test::run(s.loop, shout(c.client.get(), large + "quit"));
        EXPECT_EQ(back.size(), 4 + large.size() + 4);
    }
}

base::Awaitable<std::string> talk(HttpClient* client, std::string path, bool chunked, int pieces) {
    Request request;
    request.method = "POST";
    request.target = path;
    const std::string piece(1000, 'p');
    if (chunked)
        request.headers.add("transfer-encoding", "chunked");
    else
        request.headers.add("content-length", std::to_string(piece.size() * pieces));
    auto stream = co_await client->connect(std::move(request));
    if (!stream) co_return stream.error().message;
    for (int i = 0; i < pieces; ++i) {
        if (!(*stream)->write(piece)) break;
        if (auto room = co_await (*stream)->drained(1 << 16); !room) break;
    }
    (*stream)->finish();
    if (auto done = co_await (*stream)->answered(); !done) co_return done.error().message;
    std::shared_ptr<ResponseStream> answer = *stream;
    const std::string text = co_await read_all(answer);
    co_return std::to_string((*stream)->status()) + " " + std::to_string(text.size());
}

TEST(Duplex, SendsBodiesOfAnyLength) {
    TestServer s;
    ClientOf c(s);
    EXPECT_EQ(test::run(s.loop, talk(c.client.get(), "/echo", true, 500)), "200 500000");
    EXPECT_EQ(test::run(s.loop, talk(c.client.get(), "/echo", false, 500)), "200 500000");
    EXPECT_EQ(test::run(s.loop, talk(c.client.get(), "/echo", true, 3000)), "413 9");
    EXPECT_EQ(test::run(s.loop, talk(c.client.get(), "/none", true, 1)), "404 13");
}

// As a client sends it: masked.
std::string client_frame(int first, std::string_view text) {
    std::string out(1, static_cast<char>(first));
    if (text.size() < 126) {
        out += static_cast<char>(0x80 | text.size());
    } else {
        out += static_cast<char>(0x80 | 126);
        base::append_be(&out, static_cast<std::uint16_t>(text.size()));
    }
    const std::string mask = "\1\2\3\4";
    out += mask;
    for (std::size_t i = 0; i < text.size(); ++i)
        out += static_cast<char>(text[i] ^ mask[i % 4]);
    return out;
}

TEST(WebSocketReader, PutsMessagesTogether) {
    WebSocketReader reader(1000);
    const std::string bytes = client_frame(0x01, "hel") + client_frame(0x89, "ping") +
                              client_frame(0x80, "lo") + client_frame(0x82, std::string(300, 'x'));
    std::vector<std::string> got;
    for (const char c : bytes) {  // one at a time: frames come in any pieces
        reader.add({&c, 1});
        const auto message = reader.next();
        ASSERT_TRUE(message) << message.error().message;
        if (*message) got.push_back((*message)->bytes);
    }
    EXPECT_EQ(got, (std::vector<std::string>{"ping", "hello", std::string(300, 'x')}));
}

TEST(WebSocketReader, RefusesWhatNoClientSends) {
    struct Case {
        const char* what;
        std::string bytes;
    };
    const Case cases[] = {
        {"not masked", std::string("\x81\x01x", 3)},
        {"reserved bits", client_frame(0xc1, "x")},
        {"a ping in parts", client_frame(0x09, "x")},
        {"a continuation of nothing", client_frame(0x80, "x")},
        {"a message within another", client_frame(0x01, "x") + client_frame(0x81, "y")},
        {"too long", client_frame(0x82, std::string(2000, 'x'))},
    };
    for (const auto& c : cases) {
        WebSocketReader reader(1000);
        reader.add(c.bytes);
        EXPECT_FALSE(reader.next()) << c.what;
    }
}

TEST(WebSocket, TalksAfterItsHandshake) {
    // The example of RFC 6455, section 1.3.
    EXPECT_EQ(websocket_accept("dGhlIHNhbXBsZSBub25jZQ=="), "s3pPLMBiTxaQ9kYGzzhZRbK+xOo=");
    TestServer s;
    RawSocket c(s.port());
    c.send(
        "GET /chat HTTP/1.1\r\nHost: x\r\nConnection: keep-alive, Upgrade\r\nUpgrade: WebSocket\r\n"
        "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n");
    const auto head = c.read_until("\r\n\r\n");
    EXPECT_NE(head.find("sec-websocket-accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo="), head.npos) << head;
    EXPECT_NE(head.find("sec-websocket-protocol: chat"), head.npos) << head;
    c.send(client_frame(0x81, "hi") + client_frame(0x89, "p"));
    EXPECT_EQ(c.read_until("p"), std::string("\x81\x02hi\x8a\x01p"));
    c.send(client_frame(0x88, ""));
    EXPECT_EQ(c.read_all(), std::string("\x88\x02\x03\xe8"));
    EXPECT_EQ(test::curl(s.url("/chat")), "not a WebSocket version 13 handshake");
}

}  // namespace
}  // namespace net
