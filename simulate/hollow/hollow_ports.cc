// port-forward of hollow pods.

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/redirect_error.hpp>
#include <boost/asio/write.hpp>
#include <charconv>
#include <map>
#include <sstream>

#include "simulate/hollow/hollow_sessions.h"
#include "net/inbox.h"
#include "net/spdy_session.h"
#include "net/websocket.h"

namespace tools {

namespace {

namespace asio = boost::asio;
using asio::ip::tcp;
using boost::system::error_code;

constexpr std::size_t kPiece = 32 << 10;
// Of a client that sends faster than its port reads: SPDY has no way to hold it up.
constexpr std::size_t kMostUnread = 16 << 20;

// One connection of kubectl's: two streams, for bytes and for what went wrong.
struct Forwarded {
    explicit Forwarded(asio::any_io_executor executor) : socket(std::move(executor)) {}

    tcp::socket socket;
    net::Inbox inbox;  // from the client
    std::uint32_t data = 0;
    std::uint32_t error = 0;
    bool closed = false;

    void close() {
        closed = true;
        inbox.fail(base::cancelled("the client disconnected"));
        error_code ec;
        socket.close(ec);
    }
};
using ForwardedPtr = std::shared_ptr<Forwarded>;

base::Awaitable<void> feed(ForwardedPtr port) {
    for (;;) {
        const auto bytes = co_await port->inbox.take();
        error_code ec;
        if (!bytes || !*bytes) {
            port->socket.shutdown(tcp::socket::shutdown_send, ec);
            co_return;
        }
        co_await asio::async_write(port->socket, asio::buffer(**bytes),
                                   asio::redirect_error(asio::use_awaitable, ec));
        if (ec) co_return;
    }
}

// The channels of a WebSocket, written as a SpdySession's streams are. A message begins with the
// number of its channel. The connection closes with the last channel.
struct PortChannels {
    std::shared_ptr<net::WebSocket> socket;
    std::size_t open = 0;

    base::Task<void> write(std::uint32_t channel, std::string bytes, bool is_last) {
        if (!bytes.empty())
            CO_TRY_VOID(
                socket->write(net::WebSocketKind::kBinary, static_cast<char>(channel) + bytes));
        if (is_last && --open == 0) socket->close();
        co_return co_await socket->exchange().drained(8 * kPiece);
    }
};

template <class Session>
base::Task<void> connect_port(std::shared_ptr<Session> session, ForwardedPtr port,
                              std::uint16_t number) {
    const tcp::endpoint to(asio::ip::address_v4::loopback(), number);
    error_code ec;
    co_await port->socket.async_connect(to, asio::redirect_error(asio::use_awaitable, ec));
    if (ec) co_return base::unavailable("port " + std::to_string(number) + ": " + ec.message());
    asio::co_spawn(port->socket.get_executor(), feed(port), [](const std::exception_ptr&) {});
    std::string piece(kPiece, '\0');
    for (;;) {
        const std::size_t n = co_await port->socket.async_read_some(
            asio::buffer(piece), asio::redirect_error(asio::use_awaitable, ec));
        if (ec) break;
        CO_TRY_VOID(co_await session->write(port->data, piece.substr(0, n), false));
    }
    co_return base::Status();
}

template <class Session>
base::Awaitable<void> serve(std::shared_ptr<Session> session, ForwardedPtr port, HollowPorts to) {
    base::Status done;
    if (to.port)
        done = co_await connect_port(session, port, *to.port);
    else
        done = co_await session->write(port->data, to.text, false);
    std::string nothing, why = done ? std::string() : done.error().message;
    (void)co_await session->write(port->data, std::move(nothing), true);
    (void)co_await session->write(port->error, std::move(why), true);
    port->close();
}

base::Result<std::vector<std::uint16_t>> requested_ports(const net::Request& request) {
    constexpr std::size_t kMaxPorts = 128;  // a channel's number is one byte
    const auto query = net::parse_query(request.query());
    std::istringstream list(std::string(net::query_value(query, "port").value_or("")));
    std::vector<std::uint16_t> out;
    for (std::string text; std::getline(list, text, ',');)
        std::from_chars(text.data(), text.data() + text.size(), out.emplace_back());
    if (!out.empty() && out.size() <= kMaxPorts && std::ranges::count(out, 0) == 0) return out;
    return base::invalid_argument("the query parameter \"port\" must list 1 to 128 ports");
}

// Each port has a data and an error channel, and both begin with the port's number.
base::Task<void> forward_by_websocket(std::shared_ptr<net::Exchange> exchange, HollowPorts to) {
    const auto offered = exchange->header("sec-websocket-protocol");
    const std::string protocol = offered.empty() ? "" : "v4.channel.k8s.io";
    // kubectl offers SPDY inside a WebSocket, and falls back to plain SPDY.
    if (!offered.empty() && !net::list_has_token(offered, protocol))
        co_return base::invalid_argument("none of the requested subprotocols is supported");
    CO_TRY(const auto numbers, requested_ports(exchange->request()));
    const auto channels = std::make_shared<PortChannels>();
    CO_TRY(channels->socket, co_await net::WebSocket::accept(exchange, protocol));
    channels->open = 2 * numbers.size();
    for (std::uint32_t i = 0; i < channels->open; ++i) {
        std::string number{static_cast<char>(numbers[i / 2]), static_cast<char>(numbers[i / 2] >> 8)};
        CO_TRY_VOID(co_await channels->write(i, std::move(number), false));
    }
    const auto executor = co_await asio::this_coro::executor;
    std::map<std::uint32_t, ForwardedPtr> ports;  // by data channel
    for (std::uint32_t i = 0; i < 2 * numbers.size(); i += 2) {
        const auto& port = ports[i] = std::make_shared<Forwarded>(executor);
        port->data = i;
        port->error = i + 1;
        asio::co_spawn(executor, serve(channels, port, to), [](const std::exception_ptr&) {});
    }
    for (;;) {
        const auto message = co_await channels->socket->read();
        if (!message || !*message) break;
        const std::string_view bytes = (*message)->bytes;
        const auto it = bytes.size() > 1 ? ports.find(std::uint8_t(bytes[0])) : ports.end();
        if (it == ports.end() || it->second->closed) continue;
        it->second->inbox.push(bytes.substr(1));
        if (it->second->inbox.size() > kMostUnread) it->second->close();
    }
    for (const auto& [channel, port] : ports)
        port->close();
    channels->socket->close();
    co_return base::Status();
}

}  // namespace

base::Task<void> forward_hollow_ports(std::shared_ptr<net::Exchange> exchange, HollowPorts to) {
    if (net::wants_websocket(exchange->request()))
        co_return co_await forward_by_websocket(std::move(exchange), std::move(to));
    if (!net::equals_ignoring_case(exchange->header("upgrade"), "SPDY/3.1"))
        co_return base::invalid_argument("the request must upgrade to SPDY/3.1");
    CO_TRY(auto session, co_await net::SpdySession::accept(exchange, "portforward.k8s.io"));
    const auto executor = co_await asio::this_coro::executor;
    std::map<std::string, ForwardedPtr, std::less<>> waiting;  // by the request's id
    std::map<std::uint32_t, ForwardedPtr> ports;               // by the stream of their bytes
    for (;;) {
        const auto frame = co_await session->next();
        if (!frame || !*frame) break;
        const net::SpdyFrame& f = **frame;
        if (f.type == net::SpdyFrame::Type::kOpen) {
            const std::string id(f.headers.get("requestid"));
            auto& port = waiting[id];
            if (!port) port = std::make_shared<Forwarded>(executor);
            (f.headers.get("streamtype") == "error" ? port->error : port->data) = f.stream;
            if (port->error == 0 || port->data == 0) continue;
            std::erase_if(ports, [](const auto& entry) { return entry.second->closed; });
            ports[port->data] = port;
            asio::co_spawn(executor, serve(session, port, to), [](const std::exception_ptr&) {});
            waiting.erase(id);
            continue;
        }
        const auto it = ports.find(f.stream);
        if (it == ports.end()) continue;
        if (!f.data.empty()) it->second->inbox.push(f.data);
        const bool is_over =
            f.type == net::SpdyFrame::Type::kReset || it->second->inbox.size() > kMostUnread;
        if (f.is_last) it->second->inbox.end();
        if (is_over) it->second->close();
    }
    for (const auto& [stream, port] : ports)
        port->close();
    session->close();
    co_return base::Status();
}

}  // namespace tools
