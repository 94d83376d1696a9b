// The misbehaving clients of the overload benchmark. They connect only to 127.0.0.1, and only to a
// server that --ca verifies. Responses are discarded without parsing. It runs until it is ended,
// and prints its totals as a line of JSON five times a second.

#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <array>
#include <boost/algorithm/string/replace.hpp>
#include <charconv>
#include <deque>
#include <map>

#include "base/file.h"
#include "net/client.h"
#include "net/transport.h"

namespace {

constexpr base::Millis kResponseTimeout{60'000};
constexpr base::Millis kReportInterval{200};
// client-go's pause after a failure without Retry-After, and between watches.
constexpr base::Millis kBackoff{1'000};
// Keeps a client from spinning while the server is down.
constexpr base::Millis kReconnectPause{10};
// Requests share their bodies, so that a thousand large ones need little memory.
constexpr std::size_t kBodyVariants = 61;
constexpr std::uint32_t kStalledWindow = 64 << 10;
constexpr std::size_t kSpareFiles = 32;

struct Options {
    net::ClientOptions client;
    std::string mode = "loop";
    std::string method = "GET";
    std::string path;
    std::string accept = "application/json";
    std::string type = "application/json";
    std::string body;
    std::string token;
    int clients = 1;
    int workers = 1;
    int objects = 1;
    bool no_backoff = false;
};

std::string numbered(const std::string& text, std::size_t number) {
    return boost::replace_all_copy(text, "#", fmt::format("{:08}", number));
}

// A connection that sends no request.
class BareConnection final : public net::TransportOwner {
  public:
    BareConnection(bool stays_open, base::UniqueFunction<void(bool)> done)
        : stays_open_(stays_open), done_(std::move(done)) {}

  private:
    void on_open() override {
        was_open_ = true;
        if (!stays_open_) finish();
    }
    void on_data(std::string_view) override {}
    void on_eof() override { finish(); }
    void fill(std::string*) override {}
    void on_end(const base::Error&) override { finish(); }
    void finish() {
        if (done_) std::exchange(done_, nullptr)(was_open_);
    }

    const bool stays_open_;
    base::UniqueFunction<void(bool)> done_;
    bool was_open_ = false;
};

class Flood {
  public:
    Flood(base::Loop& loop, Options options, std::shared_ptr<net::TlsContext> tls)
        : options_(std::move(options)),
          loop_(loop),
          tls_(std::move(tls)),
          tasks_(loop),
          reporter_(loop) {
        for (int i = 0; i < options_.clients; ++i) {
            if (options_.mode == "handshake" || options_.mode == "idle") {
                // Half of the idle connections do not even start a handshake.
                tasks_.spawn("connect", connect_forever(options_.mode != "idle" || i % 2 == 0));
                continue;
            }
            net::HttpClient* const client = &clients_.emplace_back(loop, options_.client);
            for (int worker = 0; worker < options_.workers; ++worker)
                tasks_.spawn("request", request_forever(client));
        }
        reporter_.every(kReportInterval, [this] { report(); });
    }

  private:
    net::Request next_request() {
        const std::size_t number = sent_++;
        net::Request request;
        request.method = options_.method;
        request.target =
            numbered(options_.path, number % static_cast<std::size_t>(options_.objects));
        request.headers.add("accept", options_.accept);
        if (!options_.token.empty())
            request.headers.add("authorization", "Bearer " + numbered(options_.token, number));
        if (options_.body.empty()) return request;
        auto& body = bodies_[number % kBodyVariants];
        if (!body) body = net::share(numbered(options_.body, number));
        request.headers.add("content-type", options_.type);
        request.body = body;
        return request;
    }

    base::Millis pause_after(const net::ResponseStream& response) const {
        if (options_.no_backoff || (response.status() < 300 && options_.mode == "loop")) return {};
        const std::string_view text = response.headers().get("retry-after");
        int seconds = 0;
        std::from_chars(text.data(), text.data() + text.size(), seconds);
        return seconds > 0 ? base::Millis(1000 * seconds) : kBackoff;
    }

    base::Awaitable<void> request_forever(net::HttpClient* client) {
        for (;;) {
            net::Request request = next_request();
            const auto response = co_await client->open(std::move(request), kResponseTimeout);
            base::Millis pause = options_.no_backoff ? kReconnectPause : kBackoff;
            ++outcomes_[response ? std::to_string((*response)->status()) : "failed"];
            if (response && (*response)->status() < 300 && options_.mode == "stall") {
                stalled_.push_back(*response);
                co_return;
            }
            while (response) {
                const auto piece = co_await (*response)->read_some();
                if (!piece) ++outcomes_["broken"];
                if (piece && !*piece) pause = pause_after(**response);
                if (!piece || !*piece) break;
                bytes_ += (*piece)->size();
            }
            if (pause.count() > 0) (void)co_await base::sleep_for(pause);
        }
    }

    base::Awaitable<void> connect_forever(bool uses_tls) {
        const net::Endpoint server = options_.client.endpoint;
        const boost::asio::ip::tcp::endpoint address(boost::asio::ip::address_v4::loopback(),
                                                     server.port);
        for (;;) {
            net::Transport::Socket socket(loop_.context());
            std::shared_ptr<net::Transport> transport;
            auto connect = [&](base::UniqueFunction<void(bool)> resolve) {
                socket.async_connect(address, [&, done = std::move(resolve)](
                                                  boost::system::error_code error) mutable {
                    if (error) return done(false);
                    // Without TIME_WAIT, which would use up the source ports of the probes.
                    socket.set_option(boost::asio::socket_base::linger(true, 0), error);
                    transport = std::make_shared<net::Transport>(
                        std::move(socket),
                        uses_tls ? std::make_unique<net::TlsSession>(tls_, server.host) : nullptr);
                    transport->start(
                        std::make_shared<BareConnection>(options_.mode == "idle", std::move(done)));
                });
            };
            const bool was_open = co_await base::suspend<bool>(std::move(connect));
            if (transport) transport->abort();
            ++outcomes_[was_open ? "connected" : "failed"];
            if (!was_open) (void)co_await base::sleep_for(kReconnectPause);
        }
    }

    void report() const {
        std::string line = fmt::format(R"({{"bytes":{})", bytes_);
        for (const auto& [outcome, count] : outcomes_)
            line += fmt::format(R"(,"{}":{})", outcome, count);
        // If the benchmark is gone, SIGPIPE or this error ends the flood.
        if (std::puts((line + "}").c_str()) < 0 || std::fflush(stdout) != 0) std::_Exit(1);
    }

    const Options options_;
    base::Loop& loop_;
    const std::shared_ptr<net::TlsContext> tls_;
    base::TaskGroup tasks_;
    base::Timer reporter_;
    std::deque<net::HttpClient> clients_;
    std::vector<std::shared_ptr<net::ResponseStream>> stalled_;
    std::array<net::SharedBytes, kBodyVariants> bodies_;
    std::map<std::string, std::int64_t> outcomes_;  // by HTTP status, or by what happened instead
    std::size_t sent_ = 0;
    std::size_t bytes_ = 0;
};

base::Status run(Options options, const std::string& body_file) {
    if (!body_file.empty()) {
        TRY(options.body, base::read_file(body_file));
    }
    if (options.mode == "stall") options.client.stream_window = kStalledWindow;
    if (static_cast<std::size_t>(options.clients) + kSpareFiles > base::max_open_files())
        return base::invalid_argument("--clients exceeds the limit on open files (ulimit -n)");
    TRY(auto tls, net::TlsContext::for_client(*options.client.tls, {"h2"}));
    base::Loop loop("flood");
    std::optional<Flood> flood;
    loop.post([&] { flood.emplace(loop, std::move(options), std::move(tls)); });
    loop.run();
    return {};
}

}  // namespace

int main(int argc, char** argv) {
    Options o;
    o.client.endpoint.host = "127.0.0.1";
    o.client.user_agent = "flood";
    // As in client-go.
    o.client.connect_timeout = base::Millis(10'000);
    o.client.ping_interval = base::Millis(30'000);
    o.client.ping_timeout = base::Millis(15'000);
    std::string body_file;
    bool http1 = false;
    CLI::App app("Misbehaving clients of a Kubernetes API server on loopback.");
    app.add_option("--port", o.client.endpoint.port)->required();
    app.add_option("--ca", o.client.tls.emplace().ca.file, "The server's CA.")->required();
    app.add_option("--mode", o.mode,
                   "loop repeats the request, watch pauses before it does, stall never reads the "
                   "response, handshake only connects, and idle stays connected.")
        ->check(CLI::IsMember({"loop", "watch", "stall", "handshake", "idle"}));
    app.add_option("--clients", o.clients, "Connections.")->check(CLI::PositiveNumber);
    app.add_option("--workers", o.workers, "Requests on each.")->check(CLI::PositiveNumber);
    app.add_option("--method", o.method);
    app.add_option("--path", o.path, "A # is an eight-digit number below --objects.");
    app.add_option("--objects", o.objects)->check(CLI::PositiveNumber);
    app.add_option("--accept", o.accept);
    app.add_option("--type", o.type, "Content type of the body.");
    app.add_option("--body-file", body_file, "A # differs between consecutive requests.");
    app.add_option("--token", o.token, "A # differs between all requests.");
    app.add_flag("--no-backoff", o.no_backoff, "Ignore failures and Retry-After.");
    app.add_flag("--http1", http1);
    CLI11_PARSE(app, argc, argv);
    o.client.protocol = http1 ? net::Protocol::kHttp1 : net::Protocol::kHttp2;
    if (const auto status = run(std::move(o), body_file); !status)
        fmt::print(stderr, "flood: {}\n", status.error().message);
    return 1;
}
