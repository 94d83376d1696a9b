#include "apiserver/server.h"

#include <fmt/format.h>

#include "api/codec/json.h"
#include "api/status.h"
#include "apiserver/admission/admission.h"
#include "apiserver/admission/service_repair.h"
#include "apiserver/audit/log.h"
#include "apiserver/auth/external_tokens.h"
#include "apiserver/auth/impersonation.h"
#include "apiserver/discovery/metrics_page.h"
#include "apiserver/discovery/store_probe.h"
#include "apiserver/flow/debug_handlers.h"
#include "apiserver/flow/defaults.h"
#include "apiserver/flow/flow_control.h"
#include "apiserver/flow/ticket.h"
#include "apiserver/http/handlers.h"
#include "apiserver/http/routes.h"
#include "apiserver/operations/reviews.h"
#include "apiserver/operations/watch.h"
#include "apiserver/proxy/api_services.h"
#include "apiserver/registry/identity_lease.h"
#include "base/activity.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/virtual_time.h"
#include "kinds/kind_rules.h"
#include "net/flush.h"
#include "schema/custom_resource.h"

namespace apiserver {
namespace {

bool is_balancer_check(const RequestInfo& info) {
    return info.path == "/readyz" && info.flag("balancer");
}

base::Status enforce_decision(const AccessDecision& decision, const AccessRequest& request,
                              RequestContext& context) {
    if (auto* trail = context.trail.get()) {
        const bool failed = !decision.allowed && !decision.error.empty();
        if (!failed)
            trail->annotate("authorization.k8s.io/decision", decision.allowed ? "allow" : "forbid");
        trail->annotate("authorization.k8s.io/reason", failed ? "internal error" : decision.reason);
    }
    return Authorizer::status_of(decision, context.user, request);
}

}  // namespace

ApiServer::ApiServer(base::Loop& loop, std::shared_ptr<kvstore::Client> store,
                     ApiServerOptions options, ApiServer* sequencer)
    : loop_(loop),
      store_(std::move(store)),
      options_(std::move(options)),
      sequencer_(sequencer != nullptr ? *sequencer : *this),
      caches_(loop, *store_, sequencer != nullptr ? &sequencer->caches_ : nullptr),
      flow_(std::make_unique<flow::FlowControl>(
          loop, caches_, options_.flow, sequencer != nullptr ? sequencer->flow_.get() : nullptr)),
      registry_(*store_, caches_),
      external_tokens_(std::make_unique<ExternalTokens>(loop, options_.authentication,
                                                        tokens_.settings(), !is_worker())),
      authorization_file_(
          std::make_unique<ReloadedFile>(loop, "--authorization-config", !is_worker())),
      definitions_(loop, registry_),
      proxy_clients_(loop, options_.egress.cluster),
      api_services_(std::make_unique<ApiServices>(loop, registry_, proxy_clients_,
                                                  options_.authentication.front_proxy)),
      tasks_(loop),
      store_probe_(std::make_unique<StoreProbe>(
          *store_, caches_, tasks_,
          sequencer != nullptr ? sequencer->store_probe_.get() : nullptr)),
      watches_(loop) {
    ++sequencer_.unbootstrapped_;
    definitions_.on_change = [this](const auto& definition) { end_watches(definition); };
}

ApiServer::~ApiServer() = default;

base::Status ApiServer::configure() {
    TRY_VOID(authenticator_.load_tokens(options_.tokens_csv));
    TRY(tokens_, ServiceAccountTokens::open(std::move(options_.service_accounts)));
    TRY_VOID(configure_access());
    if (options_.admission) registry_.admission().config = options_.admission;
    TRY_VOID(registry_.admission().choose(options_.enabled_admission, options_.disabled_admission));
    if (!is_worker()) {
        TRY(audit_log_, audit::Log::open(options_.audit, options_.egress.control_plane));
    }
    registry_.admission().mount_tokens = tokens_.can_sign();
    registry_.admission().service_ranges = options_.service_ranges;
    registry_.set_event_ttl(options_.event_ttl);
    return {};
}

base::Result<std::uint16_t> ApiServer::start(std::vector<ApiServer*> workers) {
    workers_ = std::move(workers);
    TRY_VOID(configure());
    const auto start_sequencer = [this] {
        std::vector<CacheSet*> caches;
        std::vector<ApiServices*> api_services;
        for (ApiServer* worker : workers_) {
            caches.push_back(&worker->caches_);
            api_services.push_back(worker->api_services_.get());
        }
        caches_.start(std::move(caches));
        definitions_.start();
        api_services_->lead(std::move(api_services));
        endpoints_ = std::make_unique<MasterEndpoints>(registry_, options_.advertise_address,
                                                       options_.advertise_port);
        if (!options_.reconciles_endpoints) endpoints_->disable();
        tasks_.spawn("bootstrap", bootstrap());
        tasks_.spawn("service repair", repair_services(registry_, tasks_));
    };
    // A simulation has only in-process clients.
    if (base::in_virtual_time()) {
        start_sequencer();
        return std::uint16_t{0};
    }
    net::ServerHandlers handlers;
    handlers.on_exchange = [this](std::shared_ptr<net::Exchange> exchange) {
        if (!options_.hsts.empty())
            exchange->on_start([this](int, net::Headers* headers) {
                headers->set("strict-transport-security", options_.hsts);
            });
        const std::string& others = options_.other_paths;
        if (!others.empty() && exchange->target().starts_with(others))
            return serve_outside_api(std::move(exchange));
        return serve(std::move(exchange), User());
    };
    handlers.on_connection = [this](std::weak_ptr<net::Connection> connection, bool crowded) {
        flow_->set_cluster_id(store_probe_->cluster());
        return flow_->add_connection(std::move(connection), crowded);
    };
    // Handshakes and requests that can only wait would take most of the loop from the loading.
    handlers.accepts_slowly = [this] { return caches_.is_loading_many(); };
    // The unread bodies of queued requests must not use up the window of those that execute.
    options_.http.connection_window = 96 << 20;
    http_ = std::make_unique<net::Server>(loop_, options_.http, std::move(handlers));
    if (is_worker()) {
        TRY_VOID(http_->open());
        tasks_.spawn("bootstrap", bootstrap());
        return std::uint16_t{0};
    }
    std::vector<net::Server*> servers;
    for (ApiServer* worker : workers_)
        servers.push_back(worker->http_.get());
    auto port = http_->listen(servers);
    if (!port) {
        http_.reset();
        return port.error().with_context(
            "--listen-api " + net::Endpoint{options_.http.address, options_.http.port}.to_string());
    }
    if (options_.advertise_port == 0) options_.advertise_port = *port;
    // No connection has been handed to them yet.
    for (ApiServer* worker : workers_)
        worker->options_.advertise_port = options_.advertise_port;
    start_sequencer();
    tasks_.spawn("endpoints", keep_endpoints());
    tasks_.spawn("identity Lease", keep_identity_lease(&registry_, &tasks_));
    tasks_.spawn("storage size", report_storage_size(registry_, tasks_));
    tasks_.spawn("FlowSchema conditions", keep_flow_conditions());
    return port;
}

void ApiServer::leave() {
    if (std::exchange(leaving_, true)) return;
    tasks_.spawn("withdraw endpoint", withdraw_endpoint());
    tasks_.spawn("farewell", send_clients_away());
    for (ApiServer* worker : workers_)
        worker->loop_.post([worker] { worker->leave(); });
}

base::Awaitable<void> ApiServer::withdraw_endpoint() {
    if (!endpoints_ || !caches_.ready()) co_return;
    if (auto withdrawn = co_await endpoints_->withdraw(); !withdrawn)
        LOG_DEBUG("apiserver",
                  "cannot remove this server from the endpoints of the kubernetes Service: {}",
                  withdrawn.error().message);
}

base::Awaitable<void> ApiServer::send_clients_away() {
    // Those who went at once might be sent back here.
    constexpr base::Millis kNotice{500};
    if (auto slept = co_await base::sleep_for(kNotice); !slept) co_return;
    http_->retire();
    co_await watches_.hand_over();
}

base::Awaitable<void> ApiServer::stop(base::Millis drain) {
    stopping_ = true;
    // GOAWAY goes first, or clients would reopen their watches on the same connections.
    if (http_) http_->begin_drain();
    watches_.tasks().spawn("end watches", watches_.hand_over());
    flow_->reject_waiting();
    co_await tasks_.stop();
    co_await withdraw_endpoint();
    co_await definitions_.stop();
    proxy_clients_.close();
    co_await api_services_->stop();
    co_await watches_.hand_over();
    base::Timer drained(loop_);
    drained.after(drain, [this] { close_access(); });
    if (http_) co_await http_->stop(drain);
    close_access();
    co_await external_tokens_->join();
    co_await watches_.hand_over();
    co_await flow_->drain();
    co_await watches_.tasks().stop();
    // Their last requests still need the feed.
    co_await stop_workers(drain);
    co_await caches_.stop();
}

base::Awaitable<void> ApiServer::stop_workers(base::Millis drain) {
    if (workers_.empty()) co_return;
    auto start = [this, drain](base::UniqueFunction<void(int)> resolve) {
        // Runs when the last worker drops its reference.
        const std::shared_ptr<void> running(
            nullptr, [done = std::make_shared<decltype(resolve)>(std::move(resolve))](void*) {
                (*done)(0);
            });
        for (ApiServer* worker : workers_)
            worker->loop_.post([worker, drain, running] {
                boost::asio::co_spawn(worker->loop_.context(), worker->stop(drain),
                                      [running](const std::exception_ptr&) {});
            });
    };
    co_await base::suspend<int>(std::move(start));
}

base::Awaitable<void> ApiServer::bootstrap() {
    constexpr base::Millis kRetry{250};
    // Comparing all default roles twice a minute would dominate the cost of a simulation.
    const base::Millis check_every{base::in_virtual_time() ? 3'600'000 : 30'000};
    bool told = false;
    while (!tasks_.stopping()) {
        base::Status done = base::unavailable("the caches are not loaded");
        const bool is_trying = caches_.ready() && (!is_worker() || sequencer_.bootstrapped_);
        if (is_trying && is_worker()) {
            done = base::Status();
        } else if (is_trying) {
            // After a reload this enqueues the definitions, also where no request asks for one.
            definitions_.all();
            done = co_await bootstrap_cluster(*this);
        }
        // The front proxy's key does not come from the seed, and a simulation never uses it.
        if (done && !base::in_virtual_time()) done = co_await api_services_->refresh_identity();
        if (done && !bootstrapped_.exchange(true)) {
            store_probe_->trouble("");  // it asks
            --sequencer_.unbootstrapped_;
        }
        if (!done && is_trying && !std::exchange(told, true))
            LOG_INFO("apiserver", "{}: {}",
                     store_->lacks_leader()
                         ? "the datastore has no leader, so writes are not possible"
                         : "the bootstrap objects have not been created yet",
                     done.error().message);
        const auto pause = bootstrapped_ ? check_every : is_trying ? kRetry : base::Millis(10);
        if (auto slept = co_await base::sleep_for(pause); !slept) co_return;
    }
}

base::Awaitable<void> ApiServer::keep_endpoints() {
    while (!tasks_.stopping()) {
        if (auto slept = co_await base::sleep_for(MasterEndpoints::kRenewEvery); !slept) co_return;
        if (!bootstrapped_ || !caches_.ready()) continue;
        if (auto published = co_await endpoints_->publish(); !published)
            LOG_DEBUG("apiserver", "cannot update the endpoints of the kubernetes Service: {}",
                      published.error().message);
    }
}

base::Awaitable<void> ApiServer::keep_flow_conditions() {
    constexpr base::Millis kCheckEvery{1'000};
    for (std::uint64_t seen = 0; !tasks_.stopping();) {
        if (auto slept = co_await base::sleep_for(kCheckEvery); !slept) co_return;
        if (!bootstrapped_ || !caches_.ready()) continue;
        // After a failure, bootstrap() tries again and logs it.
        if (const auto now = flow_->priorities().changes(); std::exchange(seen, now) != now)
            (void)co_await flow::update_conditions(registry_);
    }
}

std::vector<ApiServer*> ApiServer::serving_loops() {
    return sequencer_.workers_.empty() ? std::vector{this} : sequencer_.workers_;
}

Documents& ApiServer::documents() {
    // Both numbers only grow: another of either is another sum.
    documents_.expect(definitions_.generation() + api_services_->generation());
    return documents_;
}

// Its objects may look otherwise now: clients list them again.
void ApiServer::end_watches(const CustomResourceDefinition& of) {
    watches_.cancel_if([&](const CacheWatch& watch) {
        const auto* resource = watch.options().resource;
        return !watch.options().survives_redefinition && resource->group == of.spec().group() &&
               resource->plural == of.spec().names().plural();
    });
}

base::Awaitable<void> ApiServer::serve_outside_api(std::shared_ptr<net::Exchange> exchange) {
    base::charge_to(net::account_of(*exchange));
    std::shared_ptr<audit::Trail> trail;
    const User anonymous{"system:anonymous", "", {std::string(kUnauthenticatedGroup)}};
    audit::Log* const log = sequencer_.audit_log_.get();
    if (const auto info = parse_request(exchange->method(), exchange->target()); info && log)
        trail = audit::Trail::begin(*log, *exchange, *info, anonymous);
    base::Status admitted;
    if (trail) admitted = co_await trail->admit(exchange);
    if (admitted)
        co_await options_.serve_other_path(exchange);
    else if (!exchange->closed())
        exchange->respond(net::Response::of(500, admitted.error().message));
    if (trail) trail->end();
}

base::Awaitable<void> ApiServer::serve(std::shared_ptr<net::Exchange> exchange, User user) {
    const auto began = base::steady_now();
    auto context = std::make_shared<RequestContext>();
    context->exchange = exchange;
    context->user = std::move(user);
    context->workers = &aside_;
    context->ticket = flow_->add_request(*context);
    // Also when the coroutine is cancelled.
    const std::unique_ptr<flow::Ticket, void (*)(flow::Ticket*)> finisher(
        context->ticket.get(), [](flow::Ticket* ticket) { ticket->finish(); });
    auto done = co_await dispatch(context);
    if (!done) respond_error(*context, done.error());
    // As upstream, a request holds no seat while it waits for the audit webhook.
    if (context->trail && context->trail->is_blocking()) context->ticket->release_seats();
    if (context->trail) co_await context->trail->finish(exchange);
    base::charge_to(nullptr);
    context->queue_time = context->ticket->time_in(flow::Phase::kQueue);
    flow_->request_log().observe(*context->ticket);
    request_metrics_.observe(*context, base::steady_now() - began);
    // A watch outlasts its handler.
    if (!exchange->closed()) net::release_request(*exchange);
}

base::Task<void> ApiServer::dispatch(std::shared_ptr<RequestContext> context) {
    auto info = parse_request(context->exchange->method(), context->exchange->target());
    if (!info) co_return api::bad_request(info.error().message);
    context->info = std::move(*info);
    // Who asks for errors in protobuf gets them so, even if nothing else is acceptable.
    if (auto accepted = negotiate(context->exchange->header("accept")))
        context->accepted = std::move(*accepted);
    const bool was_ready = caches_.ready();
    // A health check must not wait.
    if (was_ready && caches_.lags() && !is_health_check(context->info))
        CO_TRY_VOID(co_await caches_.catch_up());
    const base::Status has_deadline = context->ticket->set_deadline();
    CO_TRY_VOID(co_await identify(context));
    CO_TRY_VOID(has_deadline);
    base::check_failpoint();
    // It costs less than a rejection, and must not wait behind a flood of other probes.
    if (!is_balancer_check(context->info)) {
        const api::ResourceInfo* const resource = resource_named(context->info);
        std::string qualified = resource ? resource->qualified() : "";
        CO_TRY_VOID(co_await context->ticket->admit(std::move(qualified)));
    }
    if (HeartbeatBatcher::is_heartbeat(context->info)) co_await heartbeats_.wait_for_group();
    // The load balancer's check needs no permission, and no check does while there are no roles.
    const std::string& path = context->info.path;
    const bool is_probe =
        is_health_check(context->info) || path == "/version" || path == "/version/";
    if (is_balancer_check(context->info) ||
        (is_probe && !(caches_.ready() && all_bootstrapped()))) {
        const bool served = co_await serve_health(*this, context);
        if (served) co_return base::Status();
    }
    if (!is_probe && !(was_ready && caches_.ready())) CO_TRY_VOID(co_await wait_for_caches());
    {
        const AccessRequest request = access_request(context->info);
        auto decision = authorizer().decide(context->user, request);
        if (!decision) {
            decision = co_await authorizer().authorize(context->user, request);
            CO_TRY_VOID(flow::check_deadline());
        }
        CO_TRY_VOID(enforce_decision(*decision, request, *context));
    }
    if (auto other = api_services_->find(path)) {
        if (context->info.verb == "watch") context->ticket->release_seats();
        co_return co_await api_services_->pass_on(context, std::move(other),
                                                  std::string(context->exchange->target()));
    }
    if (context->info.is_resource) co_return co_await dispatch_resource(context);
    co_return co_await serve_other(context);
}

base::Task<void> ApiServer::identify(std::shared_ptr<RequestContext> context) {
    net::Exchange& exchange = *context->exchange;
    base::Result<User> user = std::exchange(context->user, {});
    if (user->name.empty()) user = co_await authenticate(context.get());
    // The load balancer's health check has no credentials, also where anonymous access is off.
    if (!user && is_balancer_check(context->info))
        user = User{"system:anonymous", "", {std::string(kUnauthenticatedGroup)}};
    if (user) context->user = std::move(*user);
    context->ticket->identify(context->user.name);
    // If that check waited for a slow webhook, the load balancer would drop every server.
    if (audit::Log* const log = sequencer_.audit_log_.get();
        log && !(log->is_blocking() && is_balancer_check(context->info)))
        context->trail = audit::Trail::begin(*log, exchange, context->info, context->user);
    if (!user) co_return user.error();
    if (context->trail) CO_TRY_VOID(co_await context->trail->admit(context->exchange));
    if (has_impersonation(exchange.request().headers))
        co_return co_await apply_impersonation(context);
    co_return base::Status();
}

base::Task<void> ApiServer::wait_for_caches() {
    if (auto loaded = co_await caches_.wait_for(1, base::Millis(10'000)); !loaded)
        co_return api::service_unavailable(
            "the API server is not ready: its caches have not been loaded from the datastore");
    co_return co_await caches_.catch_up();
}

const api::ResourceInfo* ApiServer::resource_named(const RequestInfo& info) {
    if (!info.is_resource) return nullptr;
    const auto* built_in = api::find_resource(info.api_group, info.api_version, info.resource);
    if (built_in != nullptr) return built_in;
    return definitions_.find(info.api_group, info.api_version, info.resource);
}

base::Task<void> ApiServer::serve_other(std::shared_ptr<RequestContext> context) {
    const bool health = co_await serve_health(*this, context);
    if (health || serve_openid(*this, *context)) co_return base::Status();
    CO_TRY(const bool served, co_await serve_discovery(*this, context));
    if (served) co_return base::Status();
    const bool is_load = co_await flow::serve_load(*this, context);
    if (is_load) co_return base::Status();
    const bool is_dump = co_await flow::serve_dump(*this, context);
    if (is_dump) co_return base::Status();
    co_return api::no_such_path();
}

base::Task<void> ApiServer::dispatch_resource(std::shared_ptr<RequestContext> context) {
    const auto& info = context->info;
    context->resource = resource_named(info);
    if (context->resource == nullptr) co_return api::no_such_path();
    const auto& resource = *context->resource;
    const kinds::KindRules& rules = kinds::rules_of(resource);
    CO_TRY_VOID(check_route(resource, info, context->exchange->method()));
    // A Namespace is authorized as if it were in itself.
    if (!resource.namespaced) context->info.namespace_.clear();
    if (auto warning = rules.deprecation(resource); !warning.empty())
        context->warnings.push_back(std::move(warning));
    request_metrics_.begin(*context);
    const Forms forms{rules.facts().protobuf, !is_review(resource)};
    CO_TRY(context->accepted, negotiate(context->exchange->header("accept"), forms));
    if (const auto shown = info.param("includeObject");
        context->accepted.as == "Table" && !shown.empty() && shown != "Metadata" &&
        shown != "Object" && shown != "None")
        co_return api::bad_request(fmt::format(
            "Unable to convert to Table as requested: includeObject: Invalid value: {:?}: must be "
            "'Metadata', 'Object', 'None', or empty",
            shown));
    if (info.verb == "create" && is_review(resource))
        co_return co_await handle_review(*this, context);
    if (resource.kind == "Binding" && info.verb == "create" && info.subresource.empty())
        co_return co_await handle_binding(*this, context);
    if (resource.storage_prefix.empty() && resource.kind != "ComponentStatus")
        co_return api::method_not_supported(resource.qualified(), info.verb);

    if (!info.subresource.empty()) {
        const bool same_kind = info.subresource == "status" || info.subresource == "finalize" ||
                               info.subresource == "approval" ||
                               info.subresource == "ephemeralcontainers" ||
                               info.subresource == "resize";
        if (!same_kind) co_return co_await handle_subresource(*this, context);
    }
    if (info.verb == "get") co_return co_await handle_get(*this, context);
    if (info.verb == "list") co_return co_await handle_list(*this, context);
    if (info.verb == "watch") co_return co_await handle_watch(*this, context);
    if (!resource.storage_prefix.empty()) {
        const std::size_t watches =
            caches_.of(resource).audience(resource.storage_key(info.namespace_, info.name));
        if (watches > WatchSet::kImmediateWatches)
            CO_TRY_VOID(co_await context->ticket->pace_fan_out(watches));
    }
    if (info.verb == "create") co_return co_await handle_create(*this, context);
    if (info.verb == "update") co_return co_await handle_update(*this, context);
    if (info.verb == "patch") co_return co_await handle_patch(*this, context);
    if (info.verb == "delete") co_return co_await handle_delete(*this, context);
    if (info.verb == "deletecollection")
        co_return co_await handle_delete_collection(*this, context);
    co_return api::method_not_supported(resource.qualified(), info.verb);
}

}  // namespace apiserver
