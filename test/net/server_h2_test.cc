// The HTTP/2 half of the server, asked frame by frame.

#include <gmock/gmock.h>
#include <nghttp2/nghttp2.h>

#include <set>

#include "base/bytes.h"
#include "base/file.h"
#include "test/net/support.h"

namespace net::test {
namespace {

using Fields = std::vector<std::pair<std::string, std::string>>;

struct Frame {
    int type = -1;  // the end, or nothing for ten seconds
    int flags = 0;
    std::uint32_t stream = 0;
    std::string payload;
};

std::string number(std::uint32_t n, int bytes) {
    std::string out;
    while (bytes > 0)
        out += static_cast<char>(n >> (8 * --bytes));
    return out;
}

// A client that does what it is told and nothing else.
class Client {
  public:
    // `window`: what it takes of each answer unless it grants more.
    explicit Client(std::uint16_t port, std::uint32_t window = 65535) : socket(port) {
        socket.send("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
        send(NGHTTP2_SETTINGS, 0, 0,
             number(NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, 2) + number(window, 4));
    }
    void send(int type, int flags, std::uint32_t stream, const std::string& payload) {
        socket.send(frame(type, flags, stream, payload));
    }
    static std::string frame(int type, int flags, std::uint32_t stream,
                             const std::string& payload) {
        return number(static_cast<std::uint32_t>(payload.size()), 3) + static_cast<char>(type) +
               static_cast<char>(flags) + number(stream, 4) + payload;
    }
    static std::string block(const Fields& fields) {
        std::string out;
        for (const auto& [name, value] : fields) {
            out += '\0';  // a literal that is not indexed
            out += static_cast<char>(name.size());
            out += name;
            out += static_cast<char>(value.size());
            out += value;
        }
        return out;
    }
    // The new stream's id.
    std::uint32_t request(const Fields& fields, bool end = true) {
        const int flags = NGHTTP2_FLAG_END_HEADERS | (end ? NGHTTP2_FLAG_END_STREAM : 0);
        send(NGHTTP2_HEADERS, flags, next_, block(fields));
        return std::exchange(next_, next_ + 2);
    }
    std::uint32_t next_stream() { return std::exchange(next_, next_ + 2); }
    std::uint32_t get(const std::string& path) {
        return request({{":method", "GET"}, {":scheme", "http"}, {":path", path}});
    }
    Frame next() {
        while (buffer_.size() < 9 || buffer_.size() < 9 + length()) {
            const std::string more = socket.read_some();
            if (more.empty()) return {};
            buffer_ += more;
        }
        Frame f;
        f.type = buffer_[3];
        f.flags = buffer_[4];
        f.stream = static_cast<std::uint32_t>(base::load_be<std::int32_t>(buffer_.data() + 5));
        f.payload = buffer_.substr(9, length());
        buffer_.erase(0, 9 + f.payload.size());
        return f;
    }
    // The next frame of this type, or the end.
    Frame next(int type) {
        for (;;) {
            Frame f = next();
            if (f.type == type || f.type == -1) return f;
        }
    }

    RawSocket socket;

  private:
    std::size_t length() const {
        return static_cast<std::uint32_t>(base::load_be<std::int32_t>(buffer_.data())) >> 8;
    }
    std::string buffer_;
    std::uint32_t next_ = 1;
};

// The status of the answer to a request with these header fields.
std::string h2_status(std::uint16_t port, const Fields& fields) {
    Client c(port);
    c.request(fields);
    for (;;) {
        const Frame answer = c.next();
        if (answer.type == NGHTTP2_RST_STREAM) return "reset";
        // HPACK's static table: 8 is 200.
        if (answer.type == NGHTTP2_HEADERS || answer.type == -1)
            return answer.payload.starts_with('\x88') ? "200" : "neither";
    }
}

TEST(ServerH2, ChecksHeadersItselfAndTakesAnyAuthority) {
    TestServer s;
    const Fields good = {{":method", "GET"}, {":scheme", "http"}, {":path", "/hello"}};
    const auto with = [&good](std::string name, std::string value) {
        Fields out = good;
        out.emplace_back(std::move(name), std::move(value));
        return out;
    };
    EXPECT_EQ(h2_status(s.port(), with(":authority", "x")), "200");
    // etcdctl 3.4 does this.
    EXPECT_EQ(h2_status(s.port(), with(":authority", "http://127.0.0.1:2379")), "200");
    for (const char* name :
         {"transfer-encoding", "connection", "te", "content-length", ":path", ":x"})
        EXPECT_EQ(h2_status(s.port(), with(name, "/x")), "reset") << name;
    for (const char* path : {"/hello HTTP/1.1", "hello", ""})
        EXPECT_EQ(h2_status(s.port(), {good[0], good[1], {":path", path}}), "reset") << path;
    EXPECT_EQ(h2_status(s.port(), with("X-Upper", "y")), "reset");
    EXPECT_EQ(h2_status(s.port(), with("x", "line\r\nbreak")), "reset");
    EXPECT_EQ(h2_status(s.port(), {{":method", "GET"}, {":scheme", "http"}}), "reset");
    EXPECT_EQ(h2_status(s.port(), {{"x", "y"}, {":method", "GET"}, {":path", "/hello"}}), "reset");
}

TEST(ServerH2, ABodyMustHaveItsDeclaredLength) {
    TestServer s;
    Client c(s.port());
    for (const std::string length : {"0", "3", "2"}) {
        const std::uint32_t stream = c.next_stream();
        const Fields fields = {{":method", "POST"}, {":scheme", "http"}, {":path", "/echo"},
                               {"content-length", length}};
        c.send(NGHTTP2_HEADERS, NGHTTP2_FLAG_END_HEADERS, stream, Client::block(fields));
        c.send(NGHTTP2_DATA, NGHTTP2_FLAG_END_STREAM, stream, "ab");
        EXPECT_EQ(c.next(length == "2" ? NGHTTP2_HEADERS : NGHTTP2_RST_STREAM).stream, stream);
    }
}

TEST(ServerH2, RepeatedCookiesAndHostsCostNoMoreThanOtherFields) {
    ServerOptions o;
    o.max_header_bytes = 1 << 20;
    TestServer s(o);
    const auto cpu_for = [&](const std::string& name) {
        std::string block =
            Client::block({{":method", "GET"}, {":scheme", "http"}, {":path", "/cookie"}});
        // Each is added to HPACK's table, and then repeated in one byte.
        for (const std::string& each : {std::string(name.size(), 'x'), name})
            block += '\x40' + Client::block({{each, "a"}}).substr(1) + std::string(8000, '\xbe');
        const std::clock_t began = std::clock();
        Client c(s.port());
        c.send(NGHTTP2_HEADERS, NGHTTP2_FLAG_END_HEADERS | NGHTTP2_FLAG_END_STREAM, 1, block);
        EXPECT_TRUE(c.next(NGHTTP2_HEADERS).payload.starts_with('\x88'));
        if (name == "cookie") {
            EXPECT_TRUE(c.next(NGHTTP2_DATA).payload.starts_with("a; a; a"));
        }
        return std::clock() - began;
    };
    // A quadratic cost is over 100 times as high.
    const std::clock_t limit = 20 * cpu_for("other") + CLOCKS_PER_SEC / 20;
    EXPECT_LT(cpu_for("cookie"), limit);
    EXPECT_LT(cpu_for("host"), limit);
}

TEST(ServerH2, RefusesTooMuchHeader) {
    ServerOptions o;
    o.max_header_bytes = 8 << 10;
    TestServer s(o);
    const std::string file = pki().dir + "/header";
    ASSERT_TRUE(base::write_file_atomic(file, "x: " + std::string(20'000, 'y') + "\n"));
    EXPECT_EQ(curl("--http2-prior-knowledge -o /dev/null -w '%{http_code}' -H @" + file + " " +
                   s.url("/hello")),
              "431");
}

// Values that are kept in the table of fields or not, over frames of any size.
TEST(ServerH2, ALongFieldDisturbsNoOtherStream) {
    ServerOptions o;
    o.max_header_bytes = 100'000;
    TestServer s(o);
    Client c(s.port());
    const std::uint32_t other =
        c.request({{":method", "POST"}, {":scheme", "http"}, {":path", "/echo"}}, false);
    std::string hello = Client::block({{":method", "GET"}, {":scheme", "http"}});
    hello += std::string("\x44\x06/hello", 8);  // :path, kept in the table as its 62nd field
    for (const char kind : {'\0', '\x40', '\x10'}) {
        for (const std::size_t size : {70'000, 150'000}) {
            std::string block = hello + kind + std::string("\1x\x7f", 3);
            base::append_varint(&block, size - 127);
            block.append(size, 'z');
            // It is found by its number unless a field that is kept has filled the table.
            const std::uint32_t stream = c.next_stream();
            const std::size_t piece = size == 70'000 ? 16'384 : 5'000;
            for (std::size_t at = 0; at < block.size(); at += piece)
                c.send(at == 0 ? NGHTTP2_HEADERS : NGHTTP2_CONTINUATION,
                       (at == 0 ? NGHTTP2_FLAG_END_STREAM : 0) |
                           (at + piece >= block.size() ? NGHTTP2_FLAG_END_HEADERS : 0),
                       stream, block.substr(at, piece));
            Frame answer = c.next(NGHTTP2_HEADERS);
            EXPECT_EQ(answer.stream, stream);
            EXPECT_EQ(answer.payload.starts_with('\x88'), size == 70'000) << size << int{kind};
            const std::string again = Client::block({{":method", "GET"}, {":scheme", "http"}});
            if (kind == '\x40') continue;
            c.send(NGHTTP2_HEADERS, NGHTTP2_FLAG_END_STREAM | NGHTTP2_FLAG_END_HEADERS,
                   c.next_stream(), again + '\xbe');
            EXPECT_TRUE(c.next(NGHTTP2_HEADERS).payload.starts_with('\x88')) << int{kind};
        }
    }
    c.send(NGHTTP2_DATA, NGHTTP2_FLAG_END_STREAM, other, "still there");
    EXPECT_EQ(c.next(NGHTTP2_HEADERS).stream, other);
}

TEST(ServerH2, ALongHeaderHasToComeInTime) {
    ServerOptions o;
    o.header_timeout = base::Millis(300);
    TestServer s(o);
    Client c(s.port());
    const std::uint32_t stream = c.get("/hello");
    EXPECT_EQ(c.next(NGHTTP2_HEADERS).stream, stream);
    c.send(NGHTTP2_HEADERS, NGHTTP2_FLAG_END_STREAM, c.next_stream(), std::string(9000, 'x'));
    EXPECT_EQ(c.next(NGHTTP2_HEADERS).type, -1);
}

TEST(ServerH2, AConnectionWithoutARequestIsIdleAndEndsWithGoaway) {
    ServerOptions o;
    o.header_timeout = base::Millis(100);
    o.idle_timeout = base::Millis(1500);
    TestServer s(o);
    Client c(s.port());
    const auto begun = std::chrono::steady_clock::now();
    EXPECT_EQ(c.next(NGHTTP2_GOAWAY).type, NGHTTP2_GOAWAY);
    EXPECT_GE(std::chrono::steady_clock::now() - begun, base::Millis(1400));
    EXPECT_EQ(c.next().type, -1);
}

TEST(ServerH2, AClientThatOpensNoWindowLosesTheAnswerOnly) {
    ServerOptions o;
    o.stall_timeout = base::Millis(300);
    TestServer s(o);
    Client c(s.port(), 0);
    const std::uint32_t large = c.get("/large");
    EXPECT_EQ(c.next(NGHTTP2_RST_STREAM).stream, large);
    const std::uint32_t next = c.get("/nothing");
    EXPECT_EQ(c.next(NGHTTP2_HEADERS).stream, next);
}

// Bodies that are gathered in memory: by the server (/fast), by a handler (/echo).
TEST(ServerH2, OnlySoManyLongBodiesComeInAtATime) {
    constexpr std::size_t kAtATime = 16;
    for (const char* path : {"/fast", "/echo"}) {
        TestServer s;
        Client c(s.port());
        const std::string piece(10'000, 'x');
        std::vector<std::uint32_t> streams;
        for (int i = 0; i < 40; ++i) {
            streams.push_back(
                c.request({{":method", "POST"}, {":scheme", "http"}, {":path", path}}, false));
            for (int n = 0; n < 4; ++n)
                c.send(NGHTTP2_DATA, 0, streams.back(), piece);
        }
        std::set<std::uint32_t> open;
        // Which streams may send more, once so many may. What is behind the second PING's answer
        // was not said before the first one's.
        const auto look = [&](std::size_t wanted) {
            while (open.size() < wanted) {
                const Frame f = c.next(NGHTTP2_WINDOW_UPDATE);
                if (f.type == -1) return;
                if (f.stream > 0) open.insert(f.stream);
            }
            for (int pings = 0; pings < 2; ++pings) {
                c.send(NGHTTP2_PING, 0, 0, std::string(8, 'p'));
                for (Frame f = c.next(); f.type != NGHTTP2_PING && f.type != -1; f = c.next())
                    if (f.type == NGHTTP2_WINDOW_UPDATE && f.stream > 0) open.insert(f.stream);
            }
        };
        look(kAtATime);
        EXPECT_EQ(open, std::set(streams.begin(), streams.begin() + kAtATime)) << path;
        c.send(NGHTTP2_DATA, NGHTTP2_FLAG_END_STREAM, streams[3], piece);      // complete
        c.send(NGHTTP2_RST_STREAM, 0, streams[5], number(NGHTTP2_CANCEL, 4));  // given up
        look(kAtATime + 2);
        EXPECT_EQ(open, std::set(streams.begin(), streams.begin() + kAtATime + 2)) << path;
    }
}

TEST(ServerH2, TooManyUnfinishedBodiesAreRefused) {
    ServerOptions o;
    o.max_concurrent_streams = 10'000;
    TestServer s(o);
    Client c(s.port());
    const Fields fields = {{":method", "POST"}, {":scheme", "http"}, {":path", "/fast"}};
    const std::uint32_t first = c.request(fields, false);
    const std::string piece(10'000, 'x');
    for (int i = 0; i < 3000; ++i) {
        const std::uint32_t stream = c.request(fields, false);
        for (int n = 0; n < 3; ++n)
            c.send(NGHTTP2_DATA, 0, stream, piece);
    }
    const Frame refused = c.next(NGHTTP2_RST_STREAM);
    EXPECT_EQ(refused.payload, number(NGHTTP2_REFUSED_STREAM, 4));
    EXPECT_GT(refused.stream, 2000U);
    // All that is refused makes room for others.
    c.send(NGHTTP2_DATA, NGHTTP2_FLAG_END_STREAM, first, "x");
    const Frame answer = c.next(NGHTTP2_HEADERS);
    EXPECT_EQ(answer.stream, first);
}

TEST(ServerH2, ManyLongBodiesAtOnceAllArrive) {
    TestServer s;
    GrpcChannelOptions o;
    o.endpoints = {s.endpoint()};
    std::unique_ptr<GrpcChannel> channel;
    std::atomic<int> good{0};
    const std::string message(900'000, 'm');
    s.loop.run_and_wait([&] {
        channel = std::make_unique<GrpcChannel>(s.loop, o);
        for (int i = 0; i < 100; ++i)
            channel->call_async("/t.T/Echo", message, base::Millis(60'000), {},
                                [&](base::Result<std::string> r) {
                                    if (r && r->size() == message.size()) ++good;
                                });
    });
    EXPECT_TRUE(eventually([&] { return good == 100; }));
    s.loop.run_and_wait([&] { channel.reset(); });
}

TEST(ServerH2, FloodsOfResetsAndPingsEndOrStall) {
    TestServer s;
    const std::string request =
        Client::block({{":method", "GET"}, {":scheme", "http"}, {":path", "/hello"}});
    for (const bool pings : {false, true}) {
        Client c(s.port());
        c.socket.shrink_receive_buffer();
        std::size_t sent = 0;
        for (bool taken = true; taken && sent < (60U << 20);) {
            std::string many;
            for (int i = 0; i < 5000; ++i) {
                const std::uint32_t stream = c.next_stream();
                many += pings ? Client::frame(NGHTTP2_PING, 0, 0, "12345678")
                              : Client::frame(NGHTTP2_HEADERS, NGHTTP2_FLAG_END_HEADERS, stream,
                                              request) +
                                    Client::frame(NGHTTP2_RST_STREAM, 0, stream,
                                                  number(NGHTTP2_CANCEL, 4));
            }
            taken = c.socket.send_within(many, 2000);
            sent += many.size();
        }
        EXPECT_LT(sent, 60U << 20) << pings;
    }
}

// Each refusal is a frame that waits for the socket.
TEST(ServerH2, AClientThatReadsNothingIsNotReadForEver) {
    if (NGHTTP2_VERSION_NUM >= 0x014400)
        GTEST_SKIP() << "this nghttp2 discards such a client's frames, so no refusal waits";
    ServerOptions o;
    o.max_concurrent_streams = 1;
    TestServer s(o);
    Client c(s.port(), 1 << 30);
    c.socket.shrink_receive_buffer();
    c.send(NGHTTP2_WINDOW_UPDATE, 0, 0, number(1 << 30, 4));
    c.get("/large?size=50000000");
    const Fields fields = {{":method", "GET"}, {":path", "/"}, {"x", std::string(120, 'x')}};
    const std::string block = Client::block(fields);
    std::size_t sent = 0;
    std::uint32_t stream = 3;
    for (bool taken = true; taken && sent < (60U << 20);) {
        std::string many;
        for (int i = 0; i < 1000; ++i, stream += 2)
            many += Client::frame(
                NGHTTP2_HEADERS, NGHTTP2_FLAG_END_HEADERS | NGHTTP2_FLAG_END_STREAM, stream, block);
        taken = c.socket.send_within(many, 2000);
        sent += many.size();
    }
    EXPECT_LT(sent, 60U << 20);
}

}  // namespace
}  // namespace net::test
