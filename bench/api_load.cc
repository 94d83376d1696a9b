// Load on a Kubernetes API server, over HTTP/2 and TLS. Prints how many requests were answered a
// second, or with --watchers how many events arrived. Answers are counted and not parsed, so that
// what is measured is the server. A "#" in path and body is the number of the request.

#include <CLI/CLI.hpp>
#include <algorithm>
#include <boost/algorithm/string/replace.hpp>
#include <iostream>

#include "net/client.h"

namespace {

constexpr base::Millis kDeadline{120'000};

struct Options {
    net::ClientOptions client;
    std::string method = "GET";
    std::string path;
    std::string type = "application/json";
    std::string body;
    std::string watch;
    std::int64_t requests = 1000;
    int in_flight = 50;
    int watchers = 0;
    int streams_per_connection = 100;  // the most that upstream's server allows
};

[[noreturn]] void give_up(const std::string& why) {
    std::cerr << "api_load: " << why << '\n';
    std::_Exit(1);
}

class Load {
  public:
    Load(base::Loop& loop, Options options)
        : options_(std::move(options)), loop_(loop), tasks_(loop) {
        tasks_.spawn("start", start());
    }

  private:
    using Stream = std::shared_ptr<net::ResponseStream>;

    base::Awaitable<void> start() {
        for (int i = 0; i < options_.watchers; ++i) {
            net::HttpClient* client = next_client();
            Stream stream = co_await watch(client, "");
            tasks_.spawn("watcher", count_events(client, std::move(stream), i == 0));
        }
        began_ = std::chrono::steady_clock::now();
        for (int i = 0; i < options_.in_flight; ++i)
            tasks_.spawn("asker", ask(next_client()));
    }

    net::HttpClient* next_client() {
        if (streams_++ % options_.streams_per_connection == 0)
            clients_.push_back(std::make_unique<net::HttpClient>(loop_, options_.client));
        return clients_.back().get();
    }

    static base::Awaitable<std::optional<std::string>> read(Stream stream) {
        auto piece = co_await stream->read_some();
        if (!piece) give_up(piece.error().message);
        co_return std::move(*piece);
    }

    static base::Awaitable<Stream> open(net::HttpClient* client, net::Request request) {
        auto stream = co_await client->open(std::move(request), kDeadline);
        if (!stream) give_up(stream.error().message);
        if ((*stream)->status() < 300) co_return *stream;
        const auto said = co_await read(*stream);
        give_up(said.value_or("refused"));
    }

    base::Awaitable<void> ask(net::HttpClient* client) {
        while (sent_ < options_.requests) {
            const std::string number = std::to_string(sent_++);
            net::Request request;
            request.method = options_.method;
            request.target = boost::replace_all_copy(options_.path, "#", number);
            if (!options_.body.empty()) {
                request.headers.add("content-type", options_.type);
                request.body = net::share(boost::replace_all_copy(options_.body, "#", number));
            }
            const Stream stream = co_await open(client, std::move(request));
            for (std::optional<std::string> piece = ""; piece;)
                piece = co_await read(stream);
            if (options_.watchers == 0) count();
        }
    }

    base::Awaitable<Stream> watch(net::HttpClient* client, const std::string& since) const {
        net::Request request;
        request.target = options_.watch + (since.empty() ? "" : "&resourceVersion=" + since);
        return open(client, std::move(request));
    }

    // Takes the whole events off the front of `text`.
    void note_versions(std::string* text) {
        const std::string_view name = R"("resourceVersion":")";
        for (std::size_t end = 0; (end = text->find('\n')) != std::string::npos;
             text->erase(0, end + 1)) {
            const auto at = text->find(name);
            if (at > end) give_up("a watch was ended: " + *text);
            versions_.push_back(std::stoll(text->substr(at + name.size(), end - at)));
        }
    }

    // Upstream's server ends watches that lag; its clients then go on where they were. All see the
    // same events, so only one reads their versions.
    base::Awaitable<void> count_events(net::HttpClient* client, Stream stream,
                                       bool reads_versions) {
        std::string unread;
        for (std::size_t seen = 0;;) {
            const auto piece = co_await read(stream);
            if (!piece) {
                if (seen == 0) give_up("a watch was ended before its first event");
                while (versions_.size() < seen)
                    (void)co_await base::sleep_for(base::Millis(1));
                unread.clear();
                const std::string since = std::to_string(versions_[seen - 1]);
                stream = co_await watch(client, since);
                continue;
            }
            if (reads_versions) note_versions(&unread.append(*piece));
            for (auto at = piece->find('\n'); at != std::string::npos;
                 at = piece->find('\n', at + 1), ++seen)
                count();
        }
    }

    void count() {
        if (++done_ < options_.requests * std::max(1, options_.watchers)) return;
        const std::chrono::duration<double> took = std::chrono::steady_clock::now() - began_;
        std::cout << static_cast<double>(done_) / took.count() << std::endl;
        std::_Exit(0);
    }

    const Options options_;
    base::Loop& loop_;
    base::TaskGroup tasks_;
    std::vector<std::unique_ptr<net::HttpClient>> clients_;
    std::vector<std::int64_t> versions_;  // of the events, in their order
    base::SteadyTime began_;
    int streams_ = 0;
    std::int64_t sent_ = 0;
    std::int64_t done_ = 0;
};

}  // namespace

int main(int argc, char** argv) {
    Options o;
    o.client.endpoint.host = "127.0.0.1";
    o.client.protocol = net::Protocol::kHttp2;
    auto& tls = o.client.tls.emplace();
    tls.skip_verify = true;
    CLI::App app("Load on a Kubernetes API server on loopback");
    app.add_option("--port", o.client.endpoint.port)->required();
    app.add_option("--cert", tls.certificate.file)->required();
    app.add_option("--key", tls.key.file)->required();
    app.add_option("--path", o.path)->required();
    app.add_option("--method", o.method);
    app.add_option("--type", o.type, "of the body");
    app.add_option("--body", o.body);
    app.add_option("--requests", o.requests)->check(CLI::PositiveNumber);
    app.add_option("--in-flight", o.in_flight)->check(CLI::PositiveNumber);
    app.add_option("--streams-per-connection", o.streams_per_connection)
        ->check(CLI::PositiveNumber);
    app.add_option("--watch", o.watch, "a path that has an event for each request");
    app.add_option("--watchers", o.watchers)->needs("--watch");
    CLI11_PARSE(app, argc, argv);
    base::Loop loop("load");
    std::optional<Load> load;
    loop.post([&] { load.emplace(loop, std::move(o)); });
    loop.run();
}
