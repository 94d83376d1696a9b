// One request's way to its handler: authentication, flow control, authorization and routing.

#include <fmt/format.h>

#include "api/codec/scalars.h"
#include "api/kinds/kind_rules.h"
#include "api/release.h"
#include "api/schema/custom_resource.h"
#include "api/status.h"
#include "apiserver/audit/log.h"
#include "apiserver/audit/trail.h"
#include "apiserver/auth/impersonation.h"
#include "apiserver/auth/reviews.h"
#include "apiserver/discovery/store_probe.h"
#include "apiserver/flow/flow_control.h"
#include "apiserver/flow/ticket.h"
#include "apiserver/handlers/debug_handlers.h"
#include "apiserver/handlers/handlers.h"
#include "apiserver/http/pod_network.h"
#include "apiserver/http/routes.h"
#include "apiserver/proxy/api_services.h"
#include "apiserver/registry/in_schema.h"
#include "apiserver/server.h"
#include "apiserver/tracing/tracer.h"
#include "base/activity.h"
#include "base/clock.h"
#include "net/flush.h"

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

// Whether the request is for the object itself, or for a subresource that shows it as it is.
bool is_whole_object(const api::ResourceInfo& resource, const RequestInfo& info) {
    const auto* subresource = resource.subresource(info.subresource);
    return info.subresource.empty() ||
           (subresource != nullptr && subresource->kind == resource.kind &&
            subresource->group_version.empty() && !is_long_running(info));
}

// Null if there is none. check_route() has matched the verb with the resource.
auto handler_for(const api::ResourceInfo& resource, const RequestInfo& info)
    -> decltype(&handle_get) {
    if (!is_whole_object(resource, info)) return handle_subresource;
    switch (info.verb) {
        case Verb::kGet:
            return handle_get;
        case Verb::kList:
            return handle_list;
        case Verb::kWatch:
            return handle_watch;
        case Verb::kCreate:
            if (!resource.storage_prefix.empty()) return handle_create;
            return is_review(resource) ? handle_review : handle_binding;
        case Verb::kUpdate:
            return handle_update;
        case Verb::kPatch:
            return handle_patch;
        case Verb::kDelete:
            return handle_delete;
        case Verb::kDeleteCollection:
            return handle_delete_collection;
        default:
            return nullptr;
    }
}

// Compiles the schema of `resource` in `pool`: a large one would hold up the loop's other requests.
base::Awaitable<void> compile_aside(base::WorkerPool* pool, const api::CustomResource* resource) {
    using Compiled = std::shared_ptr<const api::CompiledSchema>;
    const std::shared_ptr<const api::apiextensions::CustomResourceDefinitionVersion> version(
        resource->shared_definition(), &resource->version());
    auto start = [pool, version](base::UniqueFunction<void(Compiled)> resume) {
        pool->submit([version, resume = std::move(resume)]() mutable {
            resume(api::CompiledSchema::of(*version));
        });
    };
    const Compiled held = co_await base::suspend<Compiled>(std::move(start));
    // This finds the held one, unless the CRD has changed meanwhile.
    (void)resource->schema();
}

}  // namespace

class Worker::Request {
  public:
    Request(Worker& worker, std::shared_ptr<RequestContext> context)
        : worker_(worker), context_(std::move(context)) {}

    // After an error, the caller sends the response.
    base::Task<void> dispatch();
    // Tells the audit log where the time of a slow request went.
    void audit_latency(std::chrono::nanoseconds total) const;

  private:
    // Fails with 503, or with 429 for a watch.
    base::Task<void> wait_for_caches();
    // Authenticates and impersonates. Afterwards the context has the user that it acts as.
    base::Task<void> identify();
    base::Task<void> apply_impersonation();
    // Returns `denial`, unless the user may see that part of the pods.
    base::Awaitable<AccessDecision> authorize_pod_network(AccessRequest request,
                                                          AccessDecision denial);
    // Null if there is none.
    const api::ResourceInfo* resource_named(const RequestInfo& info);
    base::Task<void> dispatch_resource();
    // Runs the handler again if it has failed by an outdated CRD.
    base::Task<void> write_custom(decltype(&handle_get) handler);
    base::Task<void> serve_other();

    Worker& worker_;
    const std::shared_ptr<RequestContext> context_;
    std::chrono::nanoseconds impersonation_time_{0};
};

base::Awaitable<void> Worker::serve_mounted(std::shared_ptr<net::Exchange> exchange) {
    base::charge_to(net::account_of(*exchange));
    std::shared_ptr<audit::Trail> trail;
    const User anonymous{"system:anonymous", "", {std::string(kUnauthenticatedGroup)}};
    audit::Log* const log = server_.audit_log_.get();
    if (const auto info = parse_request(exchange->method(), exchange->target()); info && log)
        trail = audit::Trail::begin(*log, *exchange, *info, anonymous);
    base::Status admitted;
    if (trail) admitted = co_await trail->admit(exchange);
    if (admitted)
        co_await mounted_(exchange);
    else if (!exchange->closed())
        exchange->respond(net::Response::of(500, admitted.error().message));
    if (trail) trail->end();
}

base::Awaitable<void> Worker::serve(std::shared_ptr<net::Exchange> exchange, User user) {
    CHECK(loop_.on_loop());
    const auto began = base::steady_now();
    auto context = std::make_shared<RequestContext>();
    context->exchange = exchange;
    context->user = std::move(user);
    context->workers = &aside_;
    context->ticket = flow_->add_request(*context);
    // Also when the coroutine is cancelled.
    const std::unique_ptr<flow::Ticket, void (*)(flow::Ticket*)> finisher(
        context->ticket.get(), [](flow::Ticket* ticket) { ticket->finish(); });
    Request request(*this, context);
    auto done = co_await request.dispatch();
    if (context->trail) request.audit_latency(base::steady_now() - began);
    if (!done) respond_error(*context, done.error());
    // As upstream, a request holds no seat while it waits for the audit webhook.
    if (context->trail && context->trail->is_blocking()) context->ticket->release_seats();
    if (context->trail) co_await context->trail->finish(exchange);
    base::charge_to(nullptr);
    context->queue_time = context->ticket->time_in(flow::Phase::kQueue);
    flow_->request_log().observe(*context->ticket);
    request_metrics_.observe(*context, base::steady_now() - began);
    if (!context->traceparent.empty())
        server_.tracer_->record(*context, base::steady_now() - began);
    // A watch outlasts its handler.
    if (!exchange->closed()) net::release_request(*exchange);
}

void Worker::Request::audit_latency(std::chrono::nanoseconds total) const {
    if (total <= base::Millis(500) || context_->info.verb == Verb::kWatch) return;
    const auto note = [this](const std::string& name, std::chrono::nanoseconds time) {
        if (time.count() > 0)
            context_->trail->annotate("apiserver.latency.k8s.io/" + name,
                                      api::codec::go_duration(time.count()));
    };
    const flow::Ticket& ticket = *context_->ticket;
    note("total", total);
    note("apf-queue-wait", ticket.time_in(flow::Phase::kQueue));
    note("authentication", ticket.time_in(flow::Phase::kAuthentication));
    note("impersonation", impersonation_time_);
    note("etcd", ticket.time_in(flow::Phase::kStore));
    note("serialize-response-object", ticket.time_in(flow::Phase::kEncoding));
    note("response-write", ticket.time_in(flow::Phase::kClient));
}

base::Task<void> Worker::Request::dispatch() {
    auto info = parse_request(context_->exchange->method(), context_->exchange->target());
    if (!info) co_return api::bad_request(info.error().message);
    context_->info = std::move(*info);
    // A client that accepts protobuf gets its errors in it, even if nothing else is acceptable.
    if (auto accepted = negotiate(context_->exchange->header("accept")))
        context_->accepted = std::move(*accepted);
    const bool was_ready = worker_.caches_.ready();
    // A health check must not wait.
    if (was_ready && worker_.caches_.lags() && !is_health_check(context_->info))
        CO_TRY_VOID(co_await wait_for_caches());
    const base::Status has_deadline = context_->ticket->set_deadline();
    CO_TRY_VOID(co_await identify());
    CO_TRY_VOID(has_deadline);
    base::check_failpoint();
    // It costs less than a rejection, and must not wait behind a flood of other probes.
    if (!is_balancer_check(context_->info)) {
        worker_.store_probe().note_request();
        const api::ResourceInfo* const resource = resource_named(context_->info);
        std::string qualified = resource ? resource->qualified() : "";
        CO_TRY_VOID(co_await context_->ticket->admit(std::move(qualified)));
    }
    // The load balancer's check needs no permission, and no check does while there are no roles.
    const std::string& path = context_->info.path;
    const bool is_probe =
        is_health_check(context_->info) || path == "/version" || path == "/version/";
    if (is_balancer_check(context_->info) ||
        (is_probe && !(worker_.caches_.ready() && worker_.all_bootstrapped()))) {
        const bool served = co_await serve_health(worker_, context_);
        if (served) co_return base::Status();
    }
    if (!is_probe && !(was_ready && worker_.caches_.ready()))
        CO_TRY_VOID(co_await wait_for_caches());
    {
        const AccessRequest request = access_request(context_->info);
        auto decision = worker_.authorizer().decide(context_->user, request);
        if (!decision) {
            decision = co_await worker_.authorizer().authorize(context_->user, request);
            CO_TRY_VOID(flow::check_deadline());
        }
        if (!decision->allowed) decision = co_await authorize_pod_network(request, *decision);
        CO_TRY_VOID(enforce_decision(*decision, request, *context_));
    }
    if (auto other = worker_.api_services_->find(path)) {
        if (context_->info.verb == Verb::kWatch) context_->ticket->release_seats();
        co_return co_await worker_.api_services_->pass_on(
            context_, std::move(other), std::string(context_->exchange->target()));
    }
    if (context_->info.is_resource) co_return co_await dispatch_resource();
    co_return co_await serve_other();
}

// After 429, client-go resumes a watch. After any other status, it lists all objects again.
base::Task<void> Worker::Request::wait_for_caches() {
    constexpr int kRetryAfterSeconds = 3;
    const base::Status loaded = co_await worker_.wait_for_caches();
    if (loaded || context_->info.verb != Verb::kWatch) co_return loaded;
    co_return api::too_many_requests(loaded.error().message, kRetryAfterSeconds);
}

base::Task<void> Worker::Request::identify() {
    net::Exchange& exchange = *context_->exchange;
    base::Result<User> user = std::exchange(context_->user, {});
    if (user->name.empty())
        user = co_await worker_.server_.authentication_.authenticate(&worker_, context_.get());
    // The load balancer's health check has no credentials, also where anonymous access is off.
    if (!user && is_balancer_check(context_->info))
        user = User{"system:anonymous", "", {std::string(kUnauthenticatedGroup)}};
    if (user) context_->user = std::move(*user);
    context_->ticket->identify(context_->user.name);
    if (const auto& tracer = worker_.server_.tracer_)
        context_->traceparent = tracer->sample(*context_);
    // If that check waited for a slow webhook, the load balancer would drop every server.
    if (audit::Log* const log = worker_.server_.audit_log_.get();
        log && !(log->is_blocking() && is_balancer_check(context_->info)))
        context_->trail = audit::Trail::begin(*log, exchange, context_->info, context_->user);
    if (!context_->trail && !context_->ticket->is_own() && !is_balancer_check(context_->info))
        audit::send_id_without_trail(exchange);
    if (!user) co_return user.error();
    if (context_->trail) CO_TRY_VOID(co_await context_->trail->admit(context_->exchange));
    if (has_impersonation(exchange.request().headers)) co_return co_await apply_impersonation();
    co_return base::Status();
}

base::Task<void> Worker::Request::apply_impersonation() {
    CO_TRY_VOID(co_await wait_for_caches());
    // The request has no seat yet, so nothing else bounds its calls to authorization webhooks.
    const Waiter waiter = Waiter::of_user(context_->user.name, context_->exchange->request());
    const auto permit = worker_.server_.impersonating_.acquire(waiter.holder, waiter.bytes);
    if (!permit) co_return too_many_waiting();
    AccessChecks checks(worker_.authorizer());
    const auto attempt = [&] {
        return impersonate(checks, context_->user, access_request(context_->info),
                           context_->exchange->request().headers);
    };
    const auto began = base::steady_now();
    auto outcome = co_await checks.run(attempt);
    impersonation_time_ = base::steady_now() - began;
    const bool names_user = !context_->exchange->header("impersonate-user").empty();
    if (names_user) record_impersonation(outcome, impersonation_time_);
    CO_TRY(Impersonated result, std::move(outcome));
    context_->user = std::move(result.user);
    if (context_->trail && names_user)
        context_->trail->impersonates(context_->user, result.constraint);
    co_return base::Status();
}

base::Awaitable<AccessDecision> Worker::Request::authorize_pod_network(AccessRequest request,
                                                                       AccessDecision denial) {
    // The path /watch/ hides it from authorizers.
    request.field_selector = context_->info.param("fieldSelector");
    const auto narrower = pod_network_request(context_->user, request);
    if (!narrower) co_return denial;
    const AccessDecision decision =
        co_await worker_.authorizer().authorize(context_->user, *narrower);
    context_->is_pod_network = decision.allowed;
    co_return decision.allowed ? decision : denial;
}

const api::ResourceInfo* Worker::Request::resource_named(const RequestInfo& info) {
    if (!info.is_resource) return nullptr;
    const auto* built_in = api::find_resource(info.api_group, info.api_version, info.resource);
    if (built_in != nullptr && api::is_served(*built_in)) return built_in;
    return worker_.definitions_.find(info.api_group, info.api_version, info.resource);
}

base::Task<void> Worker::Request::serve_other() {
    const bool health = co_await serve_health(worker_, context_);
    if (health || serve_openid(worker_, *context_)) co_return base::Status();
    CO_TRY(const bool served, co_await serve_discovery(worker_, context_));
    if (served) co_return base::Status();
    const bool is_load = co_await flow::serve_load(worker_, context_);
    if (is_load) co_return base::Status();
    const bool is_dump = co_await flow::serve_dump(worker_, context_);
    if (is_dump) co_return base::Status();
    co_return api::no_such_path();
}

base::Task<void> Worker::Request::dispatch_resource() {
    const auto& info = context_->info;
    context_->resource = resource_named(info);
    if (context_->resource == nullptr) co_return unknown_api_path(worker_.caches_);
    const auto& resource = *context_->resource;
    const kinds::KindRules& rules = kinds::rules_of(resource);
    CO_TRY_VOID(check_route(resource, info, context_->exchange->method()));
    // A Namespace is authorized as if it were in itself.
    if (!resource.namespaced) context_->info.namespace_.clear();
    if (auto warning = rules.deprecation(resource); !warning.empty())
        context_->warnings.push_back(std::move(warning));
    worker_.request_metrics_.begin(*context_);
    const Forms forms{rules.facts().protobuf, !is_review(resource)};
    CO_TRY(context_->accepted, negotiate(context_->exchange->header("accept"), forms));
    if (const auto shown = info.param("includeObject"); context_->accepted.as == "Table" &&
                                                        !shown.empty() && shown != "Metadata" &&
                                                        shown != "Object" && shown != "None")
        co_return api::bad_request(fmt::format(
            "Unable to convert to Table as requested: includeObject: Invalid value: {:?}: must be "
            "'Metadata', 'Object', 'None', or empty",
            shown));
    if (!is_read(info.verb) && !resource.storage_prefix.empty() &&
        is_whole_object(resource, info)) {
        // Connections are spread evenly, so each worker has about as many.
        const std::size_t watches =
            worker_.serving_loops().size() *
            worker_.caches_.of(resource).audience(resource.storage_key(info.namespace_, info.name));
        if (watches > WatchSet::kImmediateWatches)
            CO_TRY_VOID(co_await context_->ticket->pace_fan_out(watches));
    }
    const auto handler = handler_for(resource, info);
    if (handler == nullptr)
        co_return api::method_not_supported(resource.qualified(), info.verb_name);
    if (resource.custom != nullptr && !is_read(info.verb)) co_return co_await write_custom(handler);
    co_return co_await handler(worker_, context_);
}

base::Task<void> Worker::Request::write_custom(decltype(&handle_get) handler) {
    const std::size_t warnings = context_->warnings.size();
    const api::Budget budget = context_->budget;
    for (int attempt = 1;; ++attempt) {
        if (!context_->resource->custom->is_compiled())
            co_await compile_aside(context_->workers, context_->resource->custom);
        const SchemaPin schema(*context_->resource);
        const base::Status done = co_await handler(worker_, context_);
        if (done || !context_->body || attempt == kMaxSchemaAttempts) co_return done;
        // Server-side apply reports an unknown field with 500, and is safe to repeat.
        const int status = api::http_status(done.error());
        if (status == 400 || status == 422 || (status == 500 && is_apply(*context_)))
            (void)co_await worker_.caches_.wait_fresh();
        else if (status != 409)
            co_return done;
        if (!schema.is_outdated(worker_.caches_)) co_return done;
        CO_TRY_VOID(flow::check_deadline());
        const api::ResourceInfo* const resource = resource_named(context_->info);
        if (resource == nullptr) co_return unknown_api_path(worker_.caches_);
        CO_TRY_VOID(check_route(*resource, context_->info, context_->exchange->method()));
        context_->resource = resource;
        context_->warnings.resize(warnings);
        context_->budget = budget;
    }
}

}  // namespace apiserver
