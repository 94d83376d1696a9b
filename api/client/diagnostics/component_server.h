#pragma once
// ComponentServer: the port of the scheduler or the controllers, with /healthz, /livez, /readyz,
// /metrics, /metrics/slis, /statusz, /flagz and /version. It lives on the component's loop, so a
// response also shows that this loop runs. A port that cannot be bound is logged and retried, and
// never stops the component.

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "api/client/diagnostics/delegated_auth.h"
#include "api/client/diagnostics/pages.h"
#include "api/client/diagnostics/serving_options.h"
#include "net/server.h"

namespace api {

// Generates a certificate for localhost if `tls` has none, and requests no client certificates if
// it has no CA for them.
base::Result<net::ServerTls> with_serving_defaults(net::ServerTls tls);

class ComponentServer {
  public:
    // Serves base::component_metrics(). Without `tls`, it serves plain HTTP to everybody. `client`
    // sends the reviews, and is used for nothing else.
    ComponentServer(base::Loop& loop, std::string component, ServingOptions options,
                    std::optional<net::ServerTls> tls, std::shared_ptr<Client> client);

    // Adds a page of metrics, of which one request at a time is served.
    void add_metrics_page(std::string path, std::function<base::Task<std::string>()> render);
    // Await it before destruction.
    base::Awaitable<void> stop();

  private:
    struct MetricsPage {
        std::function<base::Task<std::string>()> render;
        bool is_busy = false;
    };

    void listen();
    base::Awaitable<void> serve(std::shared_ptr<net::Exchange> exchange);
    base::Task<DiagnosticPage> page_for(std::shared_ptr<net::Exchange> exchange);
    bool is_always_allowed(std::string_view path) const;
    DiagnosticPage health_page(std::string_view path, const net::QueryParams& query);

    base::Loop& loop_;
    const std::string component_;
    const ServingOptions options_;
    const std::optional<net::ServerTls> tls_;
    DelegatedAuth auth_;
    base::Registry& metrics_;
    base::Registry slis_;
    std::map<std::string, MetricsPage> metrics_pages_;  // by path
    base::Timer retry_;
    std::unique_ptr<net::Server> http_;  // null while the port is not bound
    bool has_warned_ = false;
};

}  // namespace api
