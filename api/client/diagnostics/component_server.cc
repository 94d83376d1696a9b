#include "api/client/diagnostics/component_server.h"

#include <algorithm>
#include <boost/json.hpp>

#include "api/client/diagnostics/scrape.h"
#include "api/codec/json.h"
#include "api/release.h"
#include "api/status.h"
#include "base/conditions.h"
#include "base/log.h"
#include "net/pki.h"

namespace api {

base::Result<net::ServerTls> with_serving_defaults(net::ServerTls tls) {
    std::erase_if(tls.client_ca, std::mem_fn(&net::PemSource::empty));
    if (tls.client_ca.empty()) tls.client_auth = net::ClientAuth::kNone;
    if (!tls.certificate.empty()) return tls;
    TRY(const net::KeyPair ca, net::make_ca("localhost-ca"));
    TRY(const net::KeyPair pair,
        net::issue_certificate(
            ca, {.common_name = "localhost", .dns_names = {"localhost"}, .server = true}));
    tls.certificate = net::PemSource::from_text(pair.certificate);
    tls.key = net::PemSource::from_text(pair.key);
    return tls;
}

ComponentServer::ComponentServer(base::Loop& loop, std::string component, ServingOptions options,
                                 std::optional<net::ServerTls> tls, std::shared_ptr<Client> client)
    : loop_(loop),
      component_(std::move(component)),
      options_(std::move(options)),
      tls_(std::move(tls)),
      auth_(std::move(client)),
      metrics_(base::component_metrics()),
      retry_(loop) {
    base::add_process_metrics(&metrics_);
    base::add_condition_metrics(&metrics_);
    add_build_info(kKubernetesVersion, &metrics_);
    if (options_.port != 0) listen();
}

void ComponentServer::listen() {
    net::ServerOptions options;
    options.name = component_;
    options.address = options_.bind_address;
    options.port = options_.port;
    options.tls = tls_;
    // A few scrapers and probes use it.
    options.max_connections = 128;
    options.max_concurrent_streams = 8;
    options.stream_window = options.connection_window = 64 << 10;
    net::ServerHandlers handlers;
    handlers.on_exchange = std::bind_front(&ComponentServer::serve, this);
    http_ = std::make_unique<net::Server>(loop_, std::move(options), std::move(handlers));
    const std::string address = net::Endpoint{options_.bind_address, options_.port}.to_string();
    const auto port = http_->listen();
    base::report_attempt(base::ConditionType::kPort, address, port);
    if (port) {
        LOG_INFO(component_, "serving health and metrics on {}://{}", tls_ ? "https" : "http",
                 address);
        return;
    }
    http_.reset();
    if (!std::exchange(has_warned_, true))
        LOG_WARN(component_, "cannot serve health and metrics on {}, and will keep trying: {}",
                 address, port.error().message);
    retry_.after(base::Millis(5000), [this] { listen(); });
}

void ComponentServer::add_metrics_page(std::string path,
                                       std::function<base::Task<std::string>()> render) {
    metrics_pages_[std::move(path)].render = std::move(render);
}

base::Awaitable<void> ComponentServer::stop() {
    retry_.cancel();
    auth_.give_up();
    if (http_) co_await http_->stop(base::Millis(0));
}

bool ComponentServer::is_always_allowed(std::string_view path) const {
    return std::ranges::any_of(options_.always_allow_paths, [&](std::string_view allowed) {
        return allowed.ends_with('*') ? path.starts_with(allowed.substr(0, allowed.size() - 1))
                                      : path == allowed;
    });
}

// `path` is as "/livez" or "/livez/ping"; 404 for any other.
DiagnosticPage ComponentServer::health_page(std::string_view path, const net::QueryParams& query) {
    const std::string kind(path.substr(1, path.find('/', 1) - 1));
    HealthReport report(kind, &slis_);
    if (kind != "healthz" && kind != "livez" && kind != "readyz") return report.page(false);
    const std::string_view only = path.substr(std::min(path.size(), kind.size() + 2));
    const std::pair<std::string, bool> checks[] = {{"ping", true}, {"log", is_log_healthy()}};
    for (const auto& [name, passed] : checks) {
        if (!only.empty() && only != name) continue;
        if (std::ranges::count(query, net::QueryParams::value_type("exclude", name)) > 0)
            report.exclude(name);
        else
            report.add(name, passed);
    }
    return report.page(net::query_value(query, "verbose").has_value());
}

base::Task<DiagnosticPage> ComponentServer::page_for(std::shared_ptr<net::Exchange> exchange) {
    const std::string target(exchange->target());
    const std::string path = target.substr(0, target.find('?'));
    if (!path.starts_with('/')) co_return no_such_path();
    if (exchange->method() != "GET" && exchange->method() != "HEAD")
        co_return method_not_supported(path, exchange->method());
    if (tls_ && !is_always_allowed(path)) {
        DelegatedAuth::Request request{exchange->peer(),
                                       std::string(exchange->header("authorization")), path};
        CO_TRY_VOID(co_await auth_.check(std::move(request)));
    }
    DiagnosticPage page{200, "", kMetricsContentType};
    if (const auto extra = metrics_pages_.find(path); extra != metrics_pages_.end()) {
        if (std::exchange(extra->second.is_busy, true))
            co_return too_many_requests("another request for this page is being served", 1);
        auto text = co_await extra->second.render();
        extra->second.is_busy = false;
        CO_TRY(page.body, std::move(text));
    } else if (path == "/metrics") {
        page = scrape_page(exchange->header("accept"),
                           [this](bool with_native) { return metrics_.render("", with_native); });
    } else if (path == "/metrics/slis") {
        page = slis_page(slis_);
    } else if (path == "/statusz" && api::is_enabled("ComponentStatusz")) {
        page = statusz_page(component_, exchange->header("accept"));
    } else if (path == "/flagz" && api::is_enabled("ComponentFlagz")) {
        page = flagz_page(component_, exchange->header("accept"));
    } else if (path == "/version") {
        page.body = boost::json::serialize(boost::json::value_from(build_info(kKubernetesVersion)));
        page.content_type = "application/json";
    } else {
        page = health_page(
            path, net::parse_query(target.substr(std::min(target.size(), path.size() + 1))));
    }
    co_return page;
}

base::Awaitable<void> ComponentServer::serve(std::shared_ptr<net::Exchange> exchange) {
    auto page = co_await page_for(exchange);
    if (page)
        exchange->respond(
            net::Response::of(page->status, std::move(page->body), page->content_type));
    else
        exchange->respond(net::Response::of(http_status(page.error()),
                                            to_json(to_status(page.error()), {"v1", "Status"}),
                                            "application/json"));
}

}  // namespace api
