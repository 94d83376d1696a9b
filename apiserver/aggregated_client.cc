#include "apiserver/aggregated_client.h"

#include "api/client/http_client.h"
#include "api/status.h"
#include "apiserver/on_api_loop.h"
#include "apiserver/proxy/api_services.h"
#include "apiserver/worker.h"

namespace apiserver {
namespace {

using ResponseStreamPtr = std::shared_ptr<net::ResponseStream>;

// A response that belongs to the API loop, for a reader on another loop.
class CrossLoopStream final : public net::ResponseStream {
  public:
    // On the API loop.
    CrossLoopStream(base::Loop& api_loop, ResponseStreamPtr stream)
        : api_loop_(api_loop),
          status_(stream->status()),
          headers_(stream->headers()),
          stream_(std::move(stream)) {}
    ~CrossLoopStream() override { cancel(); }

    int status() const override { return status_; }
    const net::Headers& headers() const override { return headers_; }
    // The Kubernetes API sends none.
    const net::Headers& trailers() const override { return trailers_; }

    base::Task<std::optional<std::string>> read_some() override {
        if (stream_ == nullptr) co_return base::cancelled("the request was cancelled");
        auto make = [weak = std::weak_ptr(stream_)] { return read_from(weak.lock()); };
        co_return co_await on_api_loop<std::optional<std::string>>(&api_loop_, std::move(make),
                                                                   &calls_);
    }
    void cancel() override {
        if (stream_ == nullptr) return;
        api_loop_.post([stream = std::move(stream_)] { stream->cancel(); });
        calls_.give_up();
    }

  private:
    static base::Task<std::optional<std::string>> read_from(ResponseStreamPtr stream) {
        if (stream == nullptr) co_return base::cancelled("the request was cancelled");
        co_return co_await stream->read_some();
    }

    base::Loop& api_loop_;
    int status_;
    net::Headers headers_;
    net::Headers trailers_;
    ResponseStreamPtr stream_;  // used and destroyed only on the API loop; null once cancelled
    base::Calls calls_;
};

base::Error unreachable_service(const base::Error& cause) {
    return api::service_unavailable("error trying to reach service: " + cause.message);
}

base::Task<net::Response> proxy_request(Worker* server, User user, net::Request request,
                                        base::Millis deadline) {
    CO_TRY(const auto client, co_await server->api_services().route(&request, user));
    auto response = co_await client->send(std::move(request), deadline);
    if (!response) co_return unreachable_service(response.error());
    co_return response;
}

base::Task<ResponseStreamPtr> proxy_stream(Worker* server, User user, net::Request request,
                                           base::Millis deadline) {
    CO_TRY(const auto client, co_await server->api_services().route(&request, user));
    auto stream = co_await client->open(std::move(request), deadline);
    if (!stream) co_return unreachable_service(stream.error());
    co_return ResponseStreamPtr(
        std::make_shared<CrossLoopStream>(server->loop(), std::move(*stream)));
}

class AggregatorTransport final : public api::HttpTransport {
  public:
    AggregatorTransport(Worker& server, User user, base::Calls* calls)
        : server_(server), user_(std::move(user)), calls_(calls) {}

    base::Task<net::Response> send(net::Request request, base::Millis deadline) override {
        return run<net::Response>(&proxy_request, std::move(request), deadline);
    }
    base::Task<ResponseStreamPtr> open(net::Request request, base::Millis deadline) override {
        return run<ResponseStreamPtr>(&proxy_stream, std::move(request), deadline);
    }

  private:
    template <class T, class Proxy>
    base::Task<T> run(Proxy proxy, net::Request request, base::Millis deadline) {
        auto make = [proxy, server = &server_, user = user_, request = std::move(request),
                     deadline] { return proxy(server, user, request, deadline); };
        return on_api_loop<T>(&server_.loop(), std::move(make), calls_);
    }

    Worker& server_;
    User user_;
    base::Calls* calls_;
};

}  // namespace

std::shared_ptr<api::Client> make_aggregated_client(Worker& server, User user, base::Calls* calls) {
    return api::make_http_client(
        std::make_shared<AggregatorTransport>(server, std::move(user), calls));
}

}  // namespace apiserver
