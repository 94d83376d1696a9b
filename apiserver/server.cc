#include "apiserver/server.h"

#include "apiserver/admission/config.h"
#include "apiserver/admission/service_repair.h"
#include "apiserver/admission/static_manifests.h"
#include "apiserver/audit/log.h"
#include "apiserver/auth/request_header.h"
#include "apiserver/handlers/metrics_page.h"
#include "apiserver/flow/defaults.h"
#include "apiserver/flow/flow_control.h"
#include "apiserver/proxy/api_services.h"
#include "apiserver/registry/identity_lease.h"
#include "apiserver/tracing/tracer.h"
#include "base/beat.h"
#include "base/log.h"

namespace apiserver {

ApiServer::ApiServer(base::Loop& loop, std::shared_ptr<kvstore::Client> store,
                     ApiServerOptions options)
    : options_(std::move(options)),
      limits_(std::make_unique<flow::Limits>(options_.flow)),
      authentication_(loop, options_),
      sequencer_(*this, loop, std::move(store)),
      tick_timer_(loop) {
    tick_timer_.every(std::chrono::seconds(1), [this] { limits_->tick(); });
}

ApiServer::~ApiServer() = default;

base::Status ApiServer::configure() {
    if (is_configured_) return {};
    if (auto& tls = options_.http.tls) {
        const FrontProxyOptions& front_proxy = options_.authentication.front_proxy;
        TRY_VOID(validate_front_proxy(front_proxy, tls->client_ca));
        tls->front_proxy_ca.file = front_proxy.ca_file;
        if (tls->client_ca.empty() && front_proxy.ca_file.empty())
            tls->client_auth = net::ClientAuth::kNone;
    }
    // The unread bodies of queued requests must not use up the window of those that execute.
    options_.http.connection_window = 96 << 20;
    if (options_.admission)
        for (const auto& [plugin, directory] : options_.admission->manifest_directories) {
            if (!manifests_) manifests_ = std::make_unique<StaticManifests>();
            TRY_VOID(manifests_->follow(sequencer_.loop(), plugin, directory));
        }
    TRY_VOID(sequencer_.configure());
    const bool allows_all = sequencer_.authorizer().has(AuthorizerStep::Type::kAlwaysAllow);
    TRY_VOID(authentication_.start(allows_all));
    TRY(audit_log_, audit::Log::open(options_.audit, options_.egress.control_plane));
    auto tracer = Tracer::open(sequencer_.loop(), options_.tracing_file, options_.egress);
    if (!tracer)
        return tracer.error().with_context("--tracing-config-file " + options_.tracing_file);
    tracer_ = std::move(*tracer);
    is_configured_ = true;
    return {};
}

base::Status ApiServer::start_in_process() {
    TRY_VOID(configure());
    std::vector<CacheSet*> followers;
    std::vector<ApiServices*> api_services;
    for (Worker* worker : workers_) {
        followers.push_back(&worker->caches());
        api_services.push_back(&worker->api_services());
    }
    caches().start(std::move(followers));
    sequencer_.definitions().start();
    if (!sequencer_.http_) sequencer_.api_services().probe_without_identity();
    sequencer_.api_services().lead(std::move(api_services));
    endpoints_ = std::make_unique<MasterEndpoints>(registry(), options_.advertise_address,
                                                   options_.advertise_port);
    if (!options_.reconciles_endpoints) endpoints_->disable();
    sequencer_.tasks().spawn("bootstrap", sequencer_.bootstrap());
    sequencer_.tasks().spawn("service repair", repair_services(registry(), sequencer_.tasks()));
    return {};
}

base::Result<std::uint16_t> ApiServer::start(std::vector<Worker*> workers) {
    workers_ = std::move(workers);
    if (!workers_.empty()) serving_ = workers_;
    TRY_VOID(configure());
    std::vector<net::Server*> servers;
    for (Worker* worker : workers_)
        servers.push_back(worker->http_.get());
    sequencer_.make_http_server();
    auto port = sequencer_.http_->listen(servers);
    if (!port) {
        sequencer_.http_.reset();
        return port.error().with_context(
            "--listen-api " + net::Endpoint{options_.http.address, options_.http.port}.to_string());
    }
    // No connection has been handed to a worker yet.
    if (options_.advertise_port == 0) options_.advertise_port = *port;
    TRY_VOID(start_in_process());
    base::TaskGroup& tasks = sequencer_.tasks();
    tasks.spawn("endpoints", keep_endpoints());
    tasks.spawn("identity Lease", keep_identity_lease(&registry(), &tasks));
    tasks.spawn("storage size", report_storage_size(registry(), tasks));
    tasks.spawn("FlowSchema conditions", keep_flow_conditions());
    return port;
}

void ApiServer::leave(bool has_peers) {
    if (sequencer_.leaving()) return;
    draining_ = static_cast<int>(workers_.size()) + 1;
    sequencer_.leave(has_peers);
    sequencer_.tasks().spawn("withdraw endpoint", withdraw_endpoint());
    for (Worker* worker : workers_)
        worker->loop_.post([worker, has_peers] { worker->leave(has_peers); });
}

base::Awaitable<void> ApiServer::withdraw_endpoint() {
    if (!endpoints_ || !caches().ready()) co_return;
    if (auto withdrawn = co_await endpoints_->withdraw(); !withdrawn)
        LOG_DEBUG("apiserver",
                  "cannot remove this server from the endpoints of the kubernetes Service: {}",
                  withdrawn.error().message);
}

base::Awaitable<void> ApiServer::stop(base::Millis drain) {
    sequencer_.begin_stop();
    co_await sequencer_.tasks().stop();
    co_await withdraw_endpoint();
    base::Timer drained(sequencer_.loop());
    drained.every(std::max(drain, base::Millis(1)), [this] { authentication_.close(); });
    co_await sequencer_.stop(drain);
    co_await stop_workers(drain);
    authentication_.close();
    co_await authentication_.join();
    co_await caches().stop();
}

base::Awaitable<void> ApiServer::stop_workers(base::Millis drain) {
    if (workers_.empty()) co_return;
    auto start = [this, drain](base::UniqueFunction<void(int)> resolve) {
        // Runs when the last worker drops its reference.
        const std::shared_ptr<void> running(
            nullptr, [done = std::make_shared<decltype(resolve)>(std::move(resolve))](void*) {
                (*done)(0);
            });
        for (Worker* worker : workers_)
            worker->loop_.post([worker, drain, running] {
                boost::asio::co_spawn(worker->loop_.context(), worker->stop(drain),
                                      [running](const std::exception_ptr&) {});
            });
    };
    co_await base::suspend<int>(std::move(start));
}

base::Awaitable<void> ApiServer::keep_endpoints() {
    while (!sequencer_.tasks().stopping()) {
        if (auto slept = co_await base::sleep_until_beat(MasterEndpoints::kRenewEvery); !slept)
            co_return;
        if (!is_bootstrapped_ || !caches().ready()) continue;
        if (auto published = co_await endpoints_->publish(); !published)
            LOG_DEBUG("apiserver", "cannot update the endpoints of the kubernetes Service: {}",
                      published.error().message);
        if (endpoints_->take_arrival()) spread_clients();
    }
}

// A server that starts has no clients, because they keep their connections. So the others send a
// GOAWAY to each client that watches, and its load balancer chooses again. Its watches move when
// they time out.
void ApiServer::spread_clients() {
    // In a rolling restart, the next server stops within the delay.
    constexpr base::Millis kDelay{30'000}, kBetweenClients{100};
    for (base::Millis delay = kDelay; Worker* worker : serving_) {
        worker->loop_.post([worker, delay, gap = kBetweenClients * std::ssize(serving_)] {
            if (worker->http_) worker->http_->retire_gradually(delay, gap);
        });
        delay += kBetweenClients;
    }
}

base::Awaitable<void> ApiServer::keep_flow_conditions() {
    constexpr base::Millis kCheckEvery{1'000};
    for (std::uint64_t seen = 0; !sequencer_.tasks().stopping();) {
        if (auto slept = co_await base::sleep_until_beat(kCheckEvery); !slept) co_return;
        if (!is_bootstrapped_ || !caches().ready()) continue;
        // After a failure, bootstrap() tries again and logs it.
        if (const auto now = sequencer_.flow().priorities().changes(); std::exchange(seen, now) != now)
            (void)co_await flow::update_conditions(registry());
    }
}

}  // namespace apiserver
