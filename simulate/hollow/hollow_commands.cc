// exec and attach of hollow pods.

#include <map>

#include "simulate/hollow/hollow_sessions.h"
#include "net/spdy_session.h"
#include "net/websocket.h"

namespace tools {

namespace {

constexpr const char* kSuccess = R"({"metadata":{},"status":"Success"})";
constexpr std::size_t kPiece = 32 << 10;

// Which of its streams the client wants.
struct Wanted {
    bool input = false;
    bool output = false;
    bool error = false;
    bool terminal = false;
};

Wanted wanted_by(net::Exchange& exchange) {
    const auto query = net::parse_query(exchange.request().query());
    const auto has = [&](std::string_view name) { return net::query_value(query, name) == "1"; };
    return {has("input"), has("output"), has("error"), has("tty")};
}

// The channels of a WebSocket: the first byte of each message.
constexpr char kOutput = 1, kStatus = 3, kClosed = '\xff';

base::Task<void> run_by_websocket(std::shared_ptr<net::Exchange> exchange, std::string text) {
    const auto offered = exchange->header("sec-websocket-protocol");
    constexpr const char* kNew = "v5.channel.k8s.io";  // its clients say when their input ends
    constexpr const char* kOld = "v4.channel.k8s.io";
    const bool is_new = net::list_has_token(offered, kNew);
    if (!is_new && !net::list_has_token(offered, kOld))
        co_return base::invalid_argument("none of the requested subprotocols is supported");
    const Wanted wanted = wanted_by(*exchange);
    std::string protocol = is_new ? kNew : kOld;
    CO_TRY(auto socket, co_await net::WebSocket::accept(exchange, std::move(protocol)));
    constexpr auto kBinary = net::WebSocketKind::kBinary;
    for (std::size_t at = 0; wanted.output && at < text.size(); at += kPiece) {
        CO_TRY_VOID(socket->write(kBinary, kOutput + text.substr(at, kPiece)));
        CO_TRY_VOID(co_await exchange->drained(8 * kPiece));
    }
    while (wanted.input && !wanted.terminal && is_new) {
        CO_TRY(const auto message, co_await socket->read());
        if (!message || message->bytes.starts_with(kClosed)) break;
    }
    CO_TRY_VOID(socket->write(kBinary, kStatus + std::string(kSuccess)));
    socket->close();
    co_return base::Status();
}

base::Task<void> run_by_spdy(std::shared_ptr<net::Exchange> exchange, std::string text) {
    const Wanted wanted = wanted_by(*exchange);
    CO_TRY(auto session, co_await net::SpdySession::accept(exchange, "v4.channel.k8s.io"));
    std::size_t expected = 1;  // that for errors
    for (const bool one :
         {wanted.input, wanted.output, wanted.error && !wanted.terminal, wanted.terminal})
        expected += one ? 1 : 0;
    std::map<std::string, std::uint32_t, std::less<>> streams;
    bool reads = wanted.input && !wanted.terminal;
    while (streams.size() < expected || reads) {
        CO_TRY(const auto frame, co_await session->next());
        if (!frame) co_return base::Status();
        if (frame->type == net::SpdyFrame::Type::kOpen)
            streams[std::string(frame->headers.get("streamtype"))] = frame->stream;
        const auto input = streams.find("stdin");
        if (frame->is_last && input != streams.end() && input->second == frame->stream)
            reads = false;
        if (streams.size() == expected && wanted.output && !text.empty())
            CO_TRY_VOID(co_await session->write(streams["stdout"], std::exchange(text, {}), false));
    }
    for (const char* name : {"stdout", "stderr"})
        if (const auto it = streams.find(name); it != streams.end())
            CO_TRY_VOID(co_await session->write(it->second, std::string(), true));
    CO_TRY_VOID(co_await session->write(streams["error"], std::string(kSuccess), true));
    // The client closes when it has read all.
    for (;;) {
        const auto frame = co_await session->next();
        if (!frame || !*frame) break;
    }
    session->close();
    co_return base::Status();
}

}  // namespace

base::Task<void> run_hollow_command(std::shared_ptr<net::Exchange> exchange, std::string text) {
    if (net::wants_websocket(exchange->request()))
        co_return co_await run_by_websocket(std::move(exchange), std::move(text));
    if (net::equals_ignoring_case(exchange->header("upgrade"), "SPDY/3.1"))
        co_return co_await run_by_spdy(std::move(exchange), std::move(text));
    co_return base::invalid_argument("the request must upgrade to WebSocket or SPDY/3.1");
}

}  // namespace tools
