#include "net/connector.h"

#include <fmt/format.h>

#include <boost/asio/connect.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/local/stream_protocol.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>

#include "net/call_failure.h"
#include "net/client.h"
#include "net/konnectivity.h"
#include "net/resolver.h"
#include "net/tunnel.h"

namespace net {

namespace asio = boost::asio;
using asio::ip::tcp;
using boost::system::error_code;

base::Error not_processed(base::Error error) {
    auto failure = std::make_shared<CallFailure>(call_failure(error));
    failure->not_processed = true;
    error.detail = std::move(failure);
    return error;
}

base::Error closed_by_server() {
    auto failure = std::make_shared<CallFailure>();
    failure->closed_by_server = true;
    return {base::Code::kUnavailable, "the server closed the connection", std::move(failure)};
}

bool maybe_processed(const base::Error& error) {
    return !call_failure(error).not_processed;
}

namespace {

class Attempt final : public ConnectAttempt,
                      public TransportOwner,
                      public std::enable_shared_from_this<Attempt> {
  public:
    using Done = base::UniqueFunction<void(base::Result<std::shared_ptr<Transport>>)>;

    Attempt(base::Loop& loop, Endpoint endpoint, std::shared_ptr<TlsContext> tls, Done done)
        : endpoint_(std::move(endpoint)),
          tls_(std::move(tls)),
          done_(std::move(done)),
          socket_(loop.context()),
          timer_(loop.context()) {}

    void begin_unix(base::Millis timeout) {
        using Unix = asio::local::stream_protocol;
        start_timer(timeout);
        std::string path = endpoint_.host;
        if (path.starts_with('@')) path[0] = '\0';
        if (path.size() >= sizeof(sockaddr_un::sun_path))
            return asio::post(socket_.get_executor(),
                              [self = shared_from_this()] { self->fail("the path is too long"); });
        auto local = std::make_shared<Unix::socket>(socket_.get_executor());
        local->async_connect(Unix::endpoint(path),
                             [self = shared_from_this(), local](error_code e) {
                                 // Transport only reads and writes the descriptor, and ignores
                                 // failed TCP options.
                                 if (!e && self->done_)
                                     self->socket_.assign(tcp::v4(), local->release(), e);
                                 self->connected(e);
                             });
    }

    void begin(base::Loop& loop, base::Millis timeout) {
        start_timer(timeout);
        error_code ec;
        const auto address = asio::ip::make_address(endpoint_.host, ec);
        if (!ec) {
            const tcp::endpoint target(address, endpoint_.port);
            socket_.async_connect(
                target, [self = shared_from_this()](const error_code& e) { self->connected(e); });
            return;
        }
        // The timer keeps the attempt alive.
        Resolver::of(loop).resolve(endpoint_.host, [weak = weak_from_this()](const auto& found) {
            if (const auto self = weak.lock(); self && self->done_) self->resolved(found);
        });
    }

    void begin_through(base::Loop& loop, const Proxy& proxy, std::shared_ptr<TlsContext> tls,
                       base::Millis timeout) {
        start_timer(timeout);
        auto next = std::bind_front(&Attempt::reached_proxy, shared_from_this(),
                                    proxy.is_konnectivity, proxy.authorization);
        proxy_attempt_ = proxy.unix_socket.empty()
                             ? connect(loop, proxy.endpoint, std::move(tls), timeout, next)
                             : connect_unix(loop, proxy.unix_socket, timeout, next);
    }

    void cancel() override {
        done_ = nullptr;
        release();
    }

    void on_open() override {
        auto transport = std::move(transport_);
        auto done = std::move(done_);
        done_ = nullptr;
        release();
        if (done)
            done(std::move(transport));
        else if (transport)
            transport->abort();
    }
    void on_data(std::string_view) override {}
    void on_eof() override { fail("connection closed"); }
    void fill(std::string*) override {}
    void on_end(const base::Error& why) override { fail(why.message, why.detail); }

  private:
    void start_timer(base::Millis timeout) {
        timer_.expires_after(timeout);
        timer_.async_wait([self = shared_from_this()](const error_code& ec) {
            if (!ec) self->fail("timed out");
        });
    }

    void resolved(const Resolver::Addresses& found) {
        if (!found) return fail(found.error().message);
        std::vector<tcp::endpoint> targets;
        error_code ec;
        for (const auto& text : *found)
            if (const auto address = asio::ip::make_address(text, ec); !ec)
                targets.emplace_back(address, endpoint_.port);
        asio::async_connect(socket_, targets,
                            [self = shared_from_this()](const error_code& e, const tcp::endpoint&) {
                                self->connected(e);
                            });
    }

    void reached_proxy(bool is_konnectivity, const std::string& authorization,
                       base::Result<std::shared_ptr<Transport>> proxy) {
        proxy_attempt_.reset();
        if (!proxy) return fail("egress proxy: " + proxy.error().message);
        proxy_ = *proxy;
        auto opened = [self = shared_from_this()](base::Result<tcp::socket> tunnel) {
            if (!tunnel) return self->fail("egress proxy: " + tunnel.error().message);
            self->proxy_.reset();
            self->socket_ = std::move(*tunnel);
            self->connected({});
        };
        if (is_konnectivity)
            return open_konnectivity_tunnel(*proxy, socket_.get_executor(), endpoint_, opened);
        open_tunnel(*proxy, socket_.get_executor(), endpoint_, authorization, opened);
    }

    void connected(const error_code& ec) {
        if (!done_) return;
        if (ec) return fail(ec.message());
        std::unique_ptr<TlsSession> session;
        if (tls_) session = std::make_unique<TlsSession>(tls_, endpoint_.host);
        transport_ = std::make_shared<Transport>(std::move(socket_), std::move(session));
        auto transport = transport_;
        transport->start(shared_from_this());
    }

    void fail(const std::string& why, std::shared_ptr<const base::ErrorDetail> detail = nullptr) {
        auto done = std::move(done_);
        done_ = nullptr;
        release();
        if (done)
            done(not_processed(base::Error(
                base::Code::kUnavailable,
                fmt::format("cannot connect to {}: {}",
                            endpoint_.port == 0 ? endpoint_.host : endpoint_.to_string(), why),
                std::move(detail))));
    }

    void release() {
        timer_.cancel();
        if (const auto attempt = std::exchange(proxy_attempt_, nullptr)) attempt->cancel();
        if (const auto proxy = std::exchange(proxy_, nullptr)) proxy->end(base::cancelled("ended"));
        error_code ec;
        socket_.close(ec);
        if (auto transport = std::move(transport_)) transport->abort();
        transport_.reset();
    }

    Endpoint endpoint_;
    std::shared_ptr<TlsContext> tls_;
    Done done_;
    tcp::socket socket_;
    asio::steady_timer timer_;
    std::shared_ptr<ConnectAttempt> proxy_attempt_;
    std::shared_ptr<Transport> proxy_;  // while the tunnel is being opened
    std::shared_ptr<Transport> transport_;
};

}  // namespace

std::shared_ptr<ConnectAttempt> connect(
    base::Loop& loop, const Endpoint& endpoint, std::shared_ptr<TlsContext> tls,
    base::Millis timeout,
    base::UniqueFunction<void(base::Result<std::shared_ptr<Transport>>)> done) {
    auto attempt = std::make_shared<Attempt>(loop, endpoint, std::move(tls), std::move(done));
    attempt->begin(loop, timeout);
    return attempt;
}

std::shared_ptr<ConnectAttempt> connect_unix(
    base::Loop& loop, const std::string& path, base::Millis timeout,
    base::UniqueFunction<void(base::Result<std::shared_ptr<Transport>>)> done) {
    auto attempt = std::make_shared<Attempt>(loop, Endpoint{path, 0}, nullptr, std::move(done));
    attempt->begin_unix(timeout);
    return attempt;
}

std::shared_ptr<ConnectAttempt> connect_through(base::Loop& loop, const Proxy& proxy,
                                                std::shared_ptr<TlsContext> proxy_tls,
                                                const Endpoint& endpoint,
                                                std::shared_ptr<TlsContext> tls,
                                                base::Millis timeout, Connected done) {
    auto attempt = std::make_shared<Attempt>(loop, endpoint, std::move(tls), std::move(done));
    attempt->begin_through(loop, proxy, std::move(proxy_tls), timeout);
    return attempt;
}

}  // namespace net
