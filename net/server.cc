#include "net/server.h"

#include <fmt/chrono.h>
#include <fmt/format.h>

#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/redirect_error.hpp>
#include <ctime>

#include "base/file.h"
#include "net/accept_failures.h"
#include "net/next_worker.h"
#include "net/proxy_protocol.h"
#include "net/server_impl.h"
#include "net/tls_changes.h"

namespace net {

namespace asio = boost::asio;
using asio::ip::tcp;
using std::chrono::steady_clock;

namespace {
constexpr std::string_view kPreface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
constexpr base::Millis kReloadEvery{2'000};
constexpr int kBacklog = 4096;
}  // namespace

const std::string& ServerCore::date() {
    const std::time_t now = std::time(nullptr);
    if (now != date_second_) {
        date_second_ = now;
        date_ = fmt::format("{:%a, %d %b %Y %H:%M:%S} GMT", fmt::gmtime(now));
    }
    return date_;
}

// ---- ServerConnection

ServerConnection::ServerConnection(ServerCore& core, std::shared_ptr<Transport> transport)
    : core_(core), transport_(std::move(transport)), since_(steady_clock::now()) {}

void ServerConnection::on_open() {
    peer_ = transport_->peer();
    if (!transport_->tls()) return;  // the first bytes will tell
    if (transport_->alpn() == "h2") protocol_ = make_h2_protocol(*this);
    if (transport_->alpn() == "http/1.1") protocol_ = make_h1_protocol(*this);
}

void ServerConnection::on_data(std::string_view bytes) {
    if (protocol_) return protocol_->on_data(bytes);
    preface_.append(bytes);
    sniff();
}

void ServerConnection::sniff() {
    const std::size_t n = std::min(preface_.size(), kPreface.size());
    const bool like_h2 = std::string_view(preface_).substr(0, n) == kPreface.substr(0, n);
    if (like_h2 && n < kPreface.size()) return;
    protocol_ = like_h2 ? make_h2_protocol(*this) : make_h1_protocol(*this);
    const std::string first = std::move(preface_);
    preface_ = std::string();
    if (draining_) protocol_->drain();
    protocol_->on_data(first);
}

void ServerConnection::on_eof() {
    if (protocol_)
        protocol_->on_eof();
    else
        transport_->close_when_flushed();
}

void ServerConnection::fill(std::string* out) {
    if (protocol_) protocol_->fill(out);
}

void ServerConnection::on_written() {
    if (protocol_) protocol_->on_written();
}

void ServerConnection::on_end(const base::Error& why) {
    auto self = shared_from_this();
    if (protocol_) protocol_->on_end(why);
    core_.connections.erase(place);
    --core_.connection_count;
    if (core_.connections.empty() && core_.on_empty) core_.on_empty();
}

const std::shared_ptr<const PeerIdentity>& ServerConnection::peer() {
    if (!peer_) return peer_;
    auto current = transport_->peer();
    if (peer_->verified && !current->verified) lost_trust_ = true;
    peer_ = std::move(current);
    return peer_;
}

bool ServerConnection::requires_certificate() const {
    return core_.options.tls && core_.options.tls->client_auth == ClientAuth::kRequire;
}

// An HTTP/1.1 client may send its request along with the end of the handshake, and then half-close.
bool ServerConnection::is_abandoned() {
    if (protocol_ || !transport_->tls()) return false;
    return (transport_->bytes_in() == 0 || transport_->alpn() == "h2") && transport_->has_hung_up();
}

std::size_t ServerConnection::buffered_bytes() const {
    return transport_->unsent_bytes() + (protocol_ ? protocol_->buffered_bytes() : 0);
}

void ServerConnection::retire() {
    retiring_ = true;
    if (protocol_) protocol_->retire();
}

void ServerConnection::drain() {
    if (draining_) return;
    draining_ = true;
    if (protocol_)
        protocol_->drain();
    else
        transport_->close_idle();
}

void ServerConnection::touch() {
    since_ = steady_clock::now();
    served_ = true;
}

void ServerConnection::tick(base::SteadyTime now) {
    const ServerOptions& o = core_.options;
    const auto stalled = transport_->stalled_since();
    const bool patient = protocol_ && protocol_->is_patient();
    if (!patient && stalled && now - *stalled >= o.stall_timeout)
        return transport_->end(
            base::deadline_exceeded("the peer is not reading from the connection"));
    // Such a client would not pass the handshake any more.
    if (peer_ && requires_certificate() && !draining_ && !peer()->verified) return drain();
    if ((lost_trust_ || now >= retire_at_) && !retiring_) retire();
    if (active() == 0) {
        const auto limit = served_ ? o.idle_timeout : o.header_timeout;
        if (now - since_ >= limit) {
            if (protocol_ && !draining_) {
                since_ = now;
                return drain();
            }
            return transport_->end(base::deadline_exceeded("timed out waiting for a request"));
        }
    }
    if (protocol_ && !protocol_->tick(now))
        transport_->end(base::deadline_exceeded("the peer is not responding"));
}

namespace {

// Answers for a handler that ended without doing so, unless somebody else still holds the exchange.
// `held`: the references that do not count.
void settle(const std::shared_ptr<ExchangeBase>& exchange, long held) {
    if (exchange->closed() || exchange.use_count() > held) return;
    if (!exchange->started())
        refuse(*exchange, 500, "the handler returned no response");
    else
        exchange->reset(ResetCode::kInternalError);
}

base::Awaitable<void> run_handler(
    std::function<base::Awaitable<void>(std::shared_ptr<Exchange>)>* handler,
    std::shared_ptr<ExchangeBase> exchange) {
    bool failed = false;
    try {
        co_await (*handler)(exchange);
    } catch (const std::exception& e) {
        failed = true;
        if (!exchange->closed())
            LOG_ERROR("net", "handler of {}: {}", exchange->target(), e.what());
    }
    if (failed && !exchange->closed() && exchange->started())
        exchange->reset(ResetCode::kInternalError);
    else if (failed && !exchange->closed())
        refuse(*exchange, 500, "internal error");
    if (exchange->closed()) co_return;
    // Once what called us has let go of it, too, two references are left: the connection's, ours.
    co_await asio::post(asio::use_awaitable);
    settle(exchange, 2);
}

}  // namespace

bool ServerConnection::dispatch(const std::shared_ptr<ExchangeBase>& exchange) {
    ++core_.requests;
    if (peer_ && !peer_->verified && requires_certificate()) {
        // gRPC clients retry a refused stream on a new connection.
        if (exchange->header("content-type").starts_with("application/grpc"))
            exchange->reset(ResetCode::kRefusedStream);
        else
            refuse(*exchange, 401, "the client certificate has expired or is not trusted");
        return false;
    }
    ServerHandlers& h = core_.handlers;
    if (h.wants_whole_body && h.wants_whole_body(*exchange)) {
        exchange->collect();
        return true;
    }
    if (h.on_exchange)
        core_.tasks.spawn("request", run_handler(&h.on_exchange, exchange));
    else
        refuse(*exchange, 404, "not found");
    return false;
}

void ServerConnection::dispatch_collected(const std::shared_ptr<ExchangeBase>& exchange) {
    {
        const std::string body = exchange->take_collected();
        core_.handlers.on_request(exchange, body);
    }
    settle(exchange, 2);
}

// ---- Server

struct Server::Impl : ServerCore, std::enable_shared_from_this<Server::Impl> {
    Impl(base::Loop& l, ServerOptions o, ServerHandlers h)
        : ServerCore(l, std::move(o), std::move(h)), timer(l) {}

    struct Listener {
        explicit Listener(base::Loop& l) : acceptor(l.context()), pause(l) {}
        void close() {
            boost::system::error_code ignored;
            acceptor.close(ignored);
            pause.cancel();
        }

        tcp::acceptor acceptor;
        base::Timer pause;
    };

    base::Result<std::uint16_t> listen();
    base::Status load_tls();
    void start_ticking();
    base::Status bind(Listener* listener, std::uint16_t number);
    std::size_t open_connections() const;
    void warn_of_limit();
    void accept(Listener* listener);
    void accept_waiting(Listener* listener);
    std::optional<ProxyHeader> read_proxy_header(tcp::socket& socket);
    void assign(const Listener* listener, tcp::socket socket);
    void take(tcp::socket socket, bool crowded, const std::string& client);
    void tick();

    Listener direct{loop};
    Listener proxied{loop};
    base::Timer timer;
    std::shared_ptr<TlsContext> tls;
    std::vector<std::shared_ptr<Impl>> workers;
    std::size_t last_worker = 0;
    int burst_credit = kBacklog;  // connections
    base::SteadyTime reloaded{};
    unsigned seen_file_changes = 0;
    void reload_tls_if_due();
    base::SteadyTime warn_at{};
    base::SteadyTime warn_of_proxy_at{};
    std::uint16_t port = 0;
    bool listening = false;
};

base::Status Server::Impl::load_tls() {
    if (options.tls) {
        TRY(tls, TlsContext::for_server(*options.tls));
    }
    return {};
}

base::Result<std::uint16_t> Server::Impl::listen() {
    options.max_connections = std::min(options.max_connections,
                                       base::max_open_files() * options.max_percent_of_files / 100);
    TRY_VOID(load_tls());
    TRY_VOID(bind(&direct, options.port));
    if (options.proxy_protocol_port != 0) {
        TRY_VOID(bind(&proxied, options.proxy_protocol_port));
        accept(&proxied);
    }
    boost::system::error_code ec;
    port = direct.acceptor.local_endpoint(ec).port();
    start_ticking();
    accept(&direct);
    return port;
}

base::Status Server::Impl::bind(Listener* listener, std::uint16_t number) {
    tcp::acceptor& acceptor = listener->acceptor;
    boost::system::error_code ec;
    const auto address = asio::ip::make_address(options.address, ec);
    if (ec)
        return base::invalid_argument(fmt::format("\"{}\" is not an IP address", options.address));
    const tcp::endpoint endpoint(address, number);
    const auto failed = [&](const char* what) {
        direct.close();
        proxied.close();
        return base::unavailable(fmt::format("cannot {} {}: {}", what,
                                             Endpoint{options.address, number}.to_string(),
                                             ec.message()));
    };
    acceptor.open(endpoint.protocol(), ec);
    if (ec) return failed("open");
    acceptor.set_option(tcp::acceptor::reuse_address(true), ec);
    // The kernel holds a connection back until its first segment, which has the whole header.
    if (const int seconds = 10; listener == &proxied)
        ::setsockopt(acceptor.native_handle(), IPPROTO_TCP, TCP_DEFER_ACCEPT, &seconds,
                     sizeof seconds);
    acceptor.bind(endpoint, ec);
    if (ec) return failed("bind");
    acceptor.listen(kBacklog, ec);
    if (ec) return failed("listen on");
    acceptor.non_blocking(true, ec);
    return {};
}

void Server::Impl::start_ticking() {
    listening = true;
    reloaded = steady_clock::now();
    const base::Millis period = std::clamp(std::min({options.header_timeout, options.idle_timeout,
                                                     options.stall_timeout, options.ping_timeout}) /
                                               4,
                                           base::Millis(20), base::Millis(1000));
    timer.every(period, [this] { tick(); });
}

std::size_t Server::Impl::open_connections() const {
    std::size_t open = connection_count;
    for (const auto& worker : workers)
        open += worker->connection_count;
    return open;
}

void Server::Impl::warn_of_limit() {
    note_accept_failure(options.name, "the connection limit is reached");
    const auto now = steady_clock::now();
    if (now < warn_at) return;
    warn_at = now + std::chrono::seconds(10);
    LOG_WARN("net",
             "{}: refusing connections at the limit of {}. The limit is at most {}% of the open "
             "file limit of {}: raise LimitNOFILE in the systemd unit, or ulimit -n",
             options.name, options.max_connections, options.max_percent_of_files,
             base::max_open_files());
}

void Server::Impl::accept(Listener* listener) {
    listener->acceptor.async_accept(
        [self = shared_from_this(), listener](boost::system::error_code ec, tcp::socket socket) {
            if (!listener->acceptor.is_open()) return;
            if (!ec) {
                self->assign(listener, std::move(socket));
                self->accept_waiting(listener);
            } else if (ec != asio::error::connection_aborted) {
                // Out of descriptors, most likely: try again when some may have been freed.
                LOG_WARN("net", "{}: cannot accept: {}", self->options.name, ec.message());
                note_accept_failure(self->options.name, ec.message());
                return listener->pause.after(
                    base::Millis(100), [impl = self.get(), listener] { impl->accept(listener); });
            }
            self->accept(listener);
        });
}

// At one for each iteration of a busy loop, new connections would wait in the kernel's queue, where
// they cannot be prioritized. A burst is accepted faster than a lasting flood, which would leave
// the loop no time for requests.
void Server::Impl::accept_waiting(Listener* listener) {
    const int at_once = burst_credit > 0 ? 256 : 16;
    for (int i = 0; i < at_once; ++i) {
        boost::system::error_code ec;
        tcp::socket socket = listener->acceptor.accept(ec);
        if (ec) return;
        burst_credit = std::max(burst_credit - 1, 0);
        assign(listener, std::move(socket));
    }
}

std::optional<ProxyHeader> Server::Impl::read_proxy_header(tcp::socket& socket) {
    boost::system::error_code ec;
    const std::string ip = socket.remote_endpoint(ec).address().to_string();
    char bytes[4096];
    const int fd = socket.native_handle();
    const ssize_t size = ::recv(fd, bytes, sizeof bytes, MSG_PEEK | MSG_DONTWAIT);
    if (ec || size <= 0) return {};
    const bool is_trusted = options.is_balancer(ip);
    auto header = is_trusted ? parse_proxy_header({bytes, std::size_t(size)}) : std::nullopt;
    if (header && ::recv(fd, bytes, header->size, MSG_DONTWAIT) == ssize_t(header->size))
        return header;
    if (const auto now = steady_clock::now(); now >= warn_of_proxy_at) {
        warn_of_proxy_at = now + std::chrono::seconds(10);
        LOG_WARN("net", "{}: rejected a connection to port {}: {} {}", options.name,
                 options.proxy_protocol_port, ip,
                 is_trusted ? "sent no valid PROXY header" : "is not in --proxy-protocol-sources");
    }
    return {};
}

void Server::Impl::assign(const Listener* listener, tcp::socket socket) {
    const auto header = listener == &proxied ? read_proxy_header(socket) : ProxyHeader();
    if (!header) return;  // closes it
    const std::size_t open = open_connections();
    if (open >= options.max_connections) return warn_of_limit();  // closes it
    const bool crowded = open >= options.max_connections - options.max_connections / 20;
    if (workers.empty()) {
        ++connection_count;
        return take(std::move(socket), crowded, header->client);
    }
    boost::system::error_code ec;
    const auto protocol = listener->acceptor.local_endpoint(ec).protocol();
    const int fd = socket.release(ec);
    if (ec) return;
    std::vector<std::size_t> counts;
    counts.reserve(workers.size());
    for (const auto& worker : workers)
        counts.push_back(worker->connection_count);
    last_worker = next_worker(counts, last_worker);
    const auto worker = workers[last_worker];
    ++worker->connection_count;
    worker->loop.post([worker, protocol, fd, crowded, client = header->client] {
        boost::system::error_code failed;
        tcp::socket adopted(worker->loop.context());
        if (!worker->draining) adopted.assign(protocol, fd, failed);
        if (adopted.is_open()) return worker->take(std::move(adopted), crowded, client);
        ::close(fd);
        --worker->connection_count;
    });
}

void Server::Impl::reload_tls_if_due() {
    const auto now = steady_clock::now();
    const unsigned changes = g_tls_file_changes;
    if (!tls || (now - reloaded < kReloadEvery && changes == seen_file_changes)) return;
    reloaded = now;
    seen_file_changes = changes;
    tls->reload_if_changed();
}

void Server::Impl::take(tcp::socket socket, bool crowded, const std::string& client) {
    ++accepted;
    reload_tls_if_due();
    std::unique_ptr<TlsSession> session;
    if (tls) session = std::make_unique<TlsSession>(tls, "");
    auto transport = std::make_shared<Transport>(std::move(socket), std::move(session));
    if (!client.empty()) transport->set_remote_address(client);
    auto connection = std::make_shared<ServerConnection>(*this, transport);
    connection->place = connections.insert(connections.end(), connection);
    if (handlers.on_connection) transport->set_account(handlers.on_connection(connection, crowded));
    const base::Charging charging(transport->account());
    transport->start(connection);
}

void Server::Impl::tick() {
    const auto now = steady_clock::now();
    burst_credit = std::min(burst_credit + kBacklog / 4, kBacklog);
    reload_tls_if_due();
    // Many connections take turns, and each is checked at least at every fourth tick.
    constexpr std::size_t kChecksPerTick = 2000;
    const std::size_t all = connections.size();
    for (auto left = std::max(std::min(all, kChecksPerTick), (all + 3) / 4); left > 0; --left) {
        const auto connection = connections.front();
        connections.splice(connections.end(), connections, connections.begin());
        connection->tick(now);  // it may end this connection, but no other
    }
}

Server::Server(base::Loop& loop, ServerOptions options, ServerHandlers handlers)
    : impl_(std::make_shared<Impl>(loop, std::move(options), std::move(handlers))) {}

Server::~Server() {
    CHECK(!impl_->listening, "stop() of the server {} was not awaited", impl_->options.name);
}

base::Result<std::uint16_t> Server::listen(const std::vector<Server*>& workers) {
    TRY(const auto port, impl_->listen());
    for (const Server* worker : workers)
        impl_->workers.push_back(worker->impl_);
    return port;
}

base::Status Server::open() {
    TRY_VOID(impl_->load_tls());
    impl_->start_ticking();
    return {};
}

std::uint16_t Server::port() const {
    return impl_->port;
}

void Server::retire() {
    impl_->retiring = true;
    for (const auto& connection : impl_->connections)
        connection->retire();
}

void Server::retire_gradually(base::Millis delay, base::Millis gap) {
    auto due = steady_clock::now() + delay;
    for (const auto& connection : impl_->connections)
        if (connection->active() > 0) connection->retire_at(std::exchange(due, due + gap));
}

void Server::begin_drain() {
    if (!impl_->listening) return;
    impl_->direct.close();
    impl_->proxied.close();
    impl_->workers.clear();
    impl_->draining = true;
    for (auto it = impl_->connections.begin(); it != impl_->connections.end();) {
        auto connection = *it++;
        connection->drain();
    }
}

base::Awaitable<void> Server::stop(base::Millis drain) {
    auto impl = impl_;
    if (!impl->listening) co_return;
    begin_drain();
    boost::system::error_code ec;
    auto timer = std::make_shared<asio::steady_timer>(impl->loop.context(), drain);
    if (!impl->connections.empty()) {
        impl->on_empty = [timer] { timer->cancel(); };
        co_await timer->async_wait(asio::redirect_error(asio::use_awaitable, ec));
    }
    impl->on_empty = nullptr;
    while (!impl->connections.empty()) {
        auto connection = impl->connections.front();
        connection->transport().end(base::cancelled("the server has stopped"));
    }
    co_await impl->tasks.stop();
    impl->timer.cancel();
    impl->listening = false;
    note_accept_failure(impl->options.name, "");
}

ServerStats Server::stats() const {
    ServerStats s;
    s.connections = impl_->connections.size();
    s.accepted = impl_->accepted;
    s.requests = impl_->requests;
    for (const auto& c : impl_->connections)
        s.active_exchanges += c->active();
    return s;
}

}  // namespace net
