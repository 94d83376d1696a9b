#include "kvstore/assembly/client_ports.h"

#include <algorithm>
#include <utility>

#include "kvstore/node/node.h"
#include "kvstore/server/browser_guard.h"
#include "kvstore/server/json_gateway.h"
#include "kvstore/server/store_metrics.h"
#include "net/grpc.h"

namespace kvstore {
namespace {

constexpr base::Millis kDrainTime{2000};
// As in etcd, a request that is too large by less than this gets etcd's error, and not gRPC's.
constexpr std::size_t kMessageOverhead = std::size_t{512} << 10;

class ClientPorts final : public MemberService {
  public:
    explicit ClientPorts(ClientPortsOptions options) : options_(std::move(options)) {}

    base::Status open(base::Loop& loop, Node& node) override {
        node_ = &node;
        const std::size_t request_bytes = node.options().max_request_bytes;
        service_ = std::make_unique<net::GrpcService>(loop, request_bytes + kMessageOverhead);
        service_->observe(grpc_metrics());
        metrics_ = std::make_unique<StoreMetrics>(loop, node);
        if (options_.on_metrics) options_.on_metrics(metrics_.get());
        add_etcd_services(loop, *service_, node, options_.service);
        // Bytes are a third longer in JSON.
        gateway_ = std::make_unique<JsonGateway>(
            *service_, std::bind_front(&Machine::in_background, &node.machine(), Lane::kRead),
            node.machine().response_memory(), std::max(std::size_t{4} << 20, 2 * request_bytes));
        for (const ClientPort& port : options_.ports)
            if (const auto bound = listen(loop, port); !bound)
                return bound.error().with_context(port.setting + " " + port.address);
        return {};
    }

    base::Awaitable<void> drain() override {
        for (const auto& server : servers_)
            co_await server->stop(kDrainTime);
    }

    void close() override {
        servers_.clear();
        gateway_.reset();
        service_.reset();
        if (options_.on_metrics) options_.on_metrics(nullptr);
        metrics_.reset();
    }

  private:
    base::Awaitable<void> serve_monitoring(std::shared_ptr<net::Exchange> exchange) {
        return serve_etcd_http(*node_, *metrics_, std::move(exchange));
    }

    base::Awaitable<void> serve_http(std::shared_ptr<net::Exchange> exchange) {
        if (options_.own_paths)
            if (auto own = options_.own_paths(exchange, *metrics_)) return std::move(*own);
        if (JsonGateway::serves(exchange->request().path()))
            return gateway_->serve(std::move(exchange));
        return serve_monitoring(std::move(exchange));
    }

    net::ServerHandlers handlers(const ClientPort& port) {
        net::ServerHandlers http;
        http.on_exchange = std::bind_front(
            port.only_monitoring ? &ClientPorts::serve_monitoring : &ClientPorts::serve_http, this);
        if (port.only_monitoring) return http;
        return without_web_pages(service_->handlers(std::move(http)));
    }

    base::Status listen(base::Loop& loop, const ClientPort& port) {
        TRY(const net::Endpoint endpoint, net::Endpoint::parse(port.address));
        net::ServerOptions options;
        options.name = "etcd";
        options.address = endpoint.host;
        options.port = endpoint.port;
        options.max_concurrent_streams = 100'000;
        options.tls = port.tls;
        auto server = std::make_unique<net::Server>(loop, std::move(options), handlers(port));
        TRY_VOID(server->listen());
        servers_.push_back(std::move(server));
        return {};
    }

    const ClientPortsOptions options_;
    Node* node_ = nullptr;
    std::unique_ptr<net::GrpcService> service_;
    std::unique_ptr<StoreMetrics> metrics_;
    std::unique_ptr<JsonGateway> gateway_;
    std::vector<std::unique_ptr<net::Server>> servers_;
};

}  // namespace

std::shared_ptr<MemberService> make_client_ports(ClientPortsOptions options) {
    return std::make_shared<ClientPorts>(std::move(options));
}

}  // namespace kvstore
