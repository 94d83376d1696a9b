#include "hosts/worker/balancer.h"

#include <algorithm>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/redirect_error.hpp>
#include <boost/asio/write.hpp>
#include <list>
#include <map>

#include "base/blocking.h"
#include "base/clock.h"
#include "base/random.h"
#include "hosts/system/progress.h"
#include "hosts/worker/dial_gate.h"
#include "net/client.h"
#include "net/resolver.h"

namespace tools {

namespace asio = boost::asio;
using asio::ip::tcp;

namespace {

constexpr base::Millis kCheckInterval{2000}, kCheckTimeout{3000};
constexpr int kFailuresToClose = 2;

struct Link {
    // Flights are runs of bytes in one direction, of which the client sends the odd ones. A TLS
    // client cannot use the connection before its second one, to which the server responds.
    static constexpr int kClientFinished = 3, kEstablished = 4;

    tcp::socket client, server;
    // It may be empty. It gets true when the handshake is complete, and false at the link's end.
    std::function<void(bool)> report;
    int flights = 0;
    DialGate::Dial covers = 0;

    explicit Link(asio::io_context& context) : client(context), server(context) {}
    // Call it without suspending after the read, so that is_unusable() misses no bytes.
    void note_bytes(const tcp::socket* from) {
        if (flights == kEstablished || (from == &client) == (flights % 2 == 1)) return;
        if (++flights == kEstablished && report) report(true);
    }
    // On loopback, what the client has sent before a dial is here before that dial.
    bool is_unusable() const {
        boost::system::error_code ec;
        return flights + 1 < kClientFinished ||
               (flights < kClientFinished && client.available(ec) == 0);
    }
    // Also ends a connect(), and the other direction.
    void close() {
        for (tcp::socket* socket : {&client, &server})
            ::shutdown(socket->native_handle(), SHUT_RDWR);
        if (report) std::exchange(report, nullptr)(false);
    }
};

struct Door {
    Door(base::Loop& loop, Entrance entrance, std::uint16_t port)
        : is_gated(entrance != Entrance::kAnyClient),
          listener(loop.context(),
                   {asio::ip::address_v4({127, 0, 0, std::uint8_t(entrance)}), port}),
          timer(loop) {}

    bool is_gated;
    tcp::acceptor listener;
    DialGate gate;
    base::Timer timer;
    DialGate::Dial dials = 0;
    std::map<DialGate::Dial, std::shared_ptr<Link>> held;
    std::vector<std::weak_ptr<Link>> passed;  // at least those that the program cannot use yet
};

struct Backend {
    net::Endpoint endpoint;
    std::optional<tcp::endpoint> address;
    bool is_member = true;
    bool is_last_resort = false;
    bool is_ready = false;
    bool is_degraded = false;  // it asks for no new connections, unless all others do too
    int failures = 0;          // consecutive
    std::vector<std::weak_ptr<Link>> links;

    // The lowest is the best.
    int rank() const {
        if (is_last_resort) return is_ready ? 2 : 4;
        return is_ready ? int(is_degraded) : 3;
    }
    void close_links() {
        for (const auto& weak : std::exchange(links, {}))
            if (const auto link = weak.lock()) link->close();
    }
};

base::Awaitable<void> copy_bytes(std::shared_ptr<Link> link, tcp::socket* from, tcp::socket* to) {
    const int on = 1;
    ::setsockopt(to->native_handle(), IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    std::string buffer(16 << 10, '\0');
    boost::system::error_code ec;
    from->non_blocking(true, ec);
    for (auto token = asio::redirect_error(asio::use_awaitable, ec); !ec;) {
        const std::size_t size = from->read_some(asio::buffer(buffer), ec);
        if (ec == asio::error::would_block) {
            co_await from->async_wait(tcp::socket::wait_read, token);
        } else if (!ec) {
            link->note_bytes(from);
            co_await asio::async_write(*to, asio::buffer(buffer.data(), size), token);
        }
    }
    link->close();
}

class Balancer final : public LoopbackBalancer {
  public:
    // Throws if it cannot listen.
    Balancer(std::uint16_t port, net::ClientTls tls) : tls_(std::move(tls)) {
        for (int n = int(Entrance::kAnyClient); n < int(Entrance::kEnd); ++n)
            doors_.emplace_back(loop_, Entrance(n), port);
        loop_.start();
        loop_.run_and_wait([this] {
            for (Door& door : doors_)
                tasks_.spawn("accept", accept(&door));
        });
    }
    ~Balancer() override {
        base::run_on(loop_, [this] { return tasks_.stop(); });
        loop_.run_and_wait([this] { doors_.clear(); });
        loop_.stop();
        loop_.join();
    }

    void set_servers(const std::vector<std::string>& members,
                     const std::string& last_resort) override {
        std::vector<std::string> servers = members;
        servers.push_back(last_resort);
        loop_.run_and_wait([&] {
            for (const auto& [name, backend] : backends_)
                backend->is_member = std::ranges::count(servers, name) > 0;
            std::erase_if(backends_, [](const auto& entry) { return !entry.second->is_member; });
            for (const std::string& name : servers) {
                const auto endpoint = net::Endpoint::parse(name);
                if (name.empty() || !endpoint || backends_.contains(name)) continue;
                backends_[name] = std::make_shared<Backend>(Backend{*endpoint});
                tasks_.spawn("check", check(backends_[name]));
            }
            for (const auto& [name, backend] : backends_)
                backend->is_last_resort = std::ranges::count(members, name) == 0;
        });
    }

  private:
    // A random ready one. Any other is better than none, because the checks may be what fails.
    std::shared_ptr<Backend> choose() const {
        std::vector<std::shared_ptr<Backend>> from;
        for (const auto& [name, backend] : backends_) {
            if (!backend->address || (!from.empty() && backend->rank() > from[0]->rank())) continue;
            if (!from.empty() && backend->rank() < from[0]->rank()) from.clear();
            from.push_back(backend);
        }
        return from.empty() ? nullptr : from[std::uint8_t(base::random_bytes(1)[0]) % from.size()];
    }

    void resolve(const std::shared_ptr<Backend>& backend) {
        const auto use = [backend](const std::string& text) {
            boost::system::error_code ec;
            const auto ip = asio::ip::make_address(text, ec);
            if (!ec) backend->address.emplace(ip, backend->endpoint.port);
            return !ec;
        };
        if (!use(backend->endpoint.host))
            net::Resolver::of(loop_).resolve(backend->endpoint.host, [use](const auto& found) {
                if (found) use(found->front());
            });
    }

    void record(Backend* backend, int status) {
        if (std::exchange(backend->is_ready, status == 200) != (status == 200))
            say("the API server {} is {}", backend->endpoint.to_string(),
                status == 200 ? "ready" : "not ready");
        // With 404, a server that shuts down completes its requests.
        backend->failures = status == 200 || status == 404 ? 0 : backend->failures + 1;
        std::erase_if(backend->links, [](const auto& link) { return link.expired(); });
        if (const auto other = choose();
            backend->failures >= kFailuresToClose && other && other->is_ready)
            backend->close_links();
    }

    base::Awaitable<void> check(std::shared_ptr<Backend> backend) {
        net::HttpClient client(loop_, {backend->endpoint, tls_, net::Protocol::kHttp1});
        net::Request request;
        request.target = "/readyz?balancer";
        while (backend->is_member && !tasks_.stopping()) {
            resolve(backend);
            const auto response = co_await client.send(request, kCheckTimeout);
            if (tasks_.stopping()) break;
            backend->is_degraded = response && !response->headers.get("coxswain-degraded").empty();
            record(backend.get(), response ? response->status : 0);
            (void)co_await base::sleep_for(kCheckInterval);
        }
        backend->close_links();
    }

    base::Awaitable<void> forward(std::shared_ptr<Link> link) {
        for (std::size_t tries = backends_.size(); tries > 0 && !tasks_.stopping(); --tries) {
            const auto backend = choose();
            if (!backend) break;
            link->server = tcp::socket(loop_.context());
            base::Timer deadline(loop_);
            deadline.after(kCheckInterval,
                           [link] { ::shutdown(link->server.native_handle(), SHUT_RDWR); });
            boost::system::error_code ec;
            co_await link->server.async_connect(*backend->address,
                                                asio::redirect_error(asio::use_awaitable, ec));
            if (ec || !backend->is_member) {
                backend->is_ready = false;
                continue;
            }
            backend->links.push_back(link);
            tasks_.spawn("request", copy_bytes(link, &link->client, &link->server));
            tasks_.spawn("response", copy_bytes(link, &link->server, &link->client));
            co_return;
        }
        link->close();
    }

    // Call it after each event of the door's gate.
    void advance(Door* door) {
        const DialGate::Effects effects = door->gate.on_time(base::steady_now());
        for (const DialGate::Dial dial : effects.drop)
            door->held.erase(dial);
        if (const auto due = door->gate.due())
            door->timer.after(std::chrono::ceil<base::Millis>(*due - base::steady_now()),
                              [this, door] { advance(door); });
        if (!effects.pass || tasks_.stopping()) return;
        const auto link = std::move(door->held.extract(*effects.pass).mapped());
        link->covers = door->dials;
        link->report = [this, door, dial = *effects.pass, own = link.get()](bool is_established) {
            if (is_established)
                door->gate.on_established({dial, own->covers}, base::steady_now());
            else
                door->gate.on_closed(dial, base::steady_now());
            advance(door);
        };
        door->passed.push_back(link);
        tasks_.spawn("connect", forward(link));
    }

    void admit(Door* door, std::shared_ptr<Link> link) {
        if (!door->is_gated) return tasks_.spawn("connect", forward(std::move(link)));
        door->held[++door->dials] = std::move(link);
        std::erase_if(door->passed, [](const auto& weak) {
            const auto passed = weak.lock();
            return !passed || !passed->is_unusable();
        });
        for (const auto& passed : door->passed)
            passed.lock()->covers = door->dials;
        door->gate.on_dial(door->dials, base::steady_now());
        advance(door);
    }

    base::Awaitable<void> accept(Door* door) {
        for (boost::system::error_code ec; !tasks_.stopping();) {
            const auto link = std::make_shared<Link>(loop_.context());
            co_await door->listener.async_accept(link->client,
                                                 asio::redirect_error(asio::use_awaitable, ec));
            if (tasks_.stopping()) break;
            if (ec)
                (void)co_await base::sleep_for(base::Millis(100));
            else
                admit(door, link);
        }
    }

    const net::ClientTls tls_;
    base::Loop loop_{"balancer"};
    base::TaskGroup tasks_{loop_};
    std::list<Door> doors_;
    std::map<std::string, std::shared_ptr<Backend>> backends_;
};

}  // namespace

std::string balancer_url(Entrance entrance, std::uint16_t port) {
    return fmt::format("https://127.0.0.{}:{}", int(entrance), port);
}

base::Result<std::unique_ptr<LoopbackBalancer>> LoopbackBalancer::start(std::uint16_t port,
                                                                        const net::ClientTls& tls) {
    try {
        return std::make_unique<Balancer>(port, tls);
    } catch (const boost::system::system_error& e) {
        return base::errno_error(e.code().value(), fmt::format("listen on 127.0.0.1:{}", port));
    }
}

}  // namespace tools
