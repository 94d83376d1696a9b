#include "apiserver/worker.h"

#include "api/status.h"
#include "apiserver/admission/admission.h"
#include "apiserver/admission/webhooks.h"
#include "apiserver/auth/authorization_config.h"
#include "apiserver/discovery/store_probe.h"
#include "apiserver/flow/flow_control.h"
#include "apiserver/operations/watch.h"
#include "apiserver/proxy/api_services.h"
#include "apiserver/registry/converter.h"
#include "apiserver/server.h"
#include "base/beat.h"
#include "base/conditions.h"
#include "base/file.h"
#include "base/log.h"

namespace apiserver {

namespace {

// Changes when the ConfigMap extension-apiserver-authentication must.
std::string published_cas(const net::ServerTls& tls, ApiServices& services) {
    auto sources = tls.client_ca;
    sources.push_back(tls.front_proxy_ca);
    std::string out = services.versions().empty() ? "" : "built-in";
    for (const auto& source : sources)
        if (const auto pem = base::read_file(source.file)) out += *pem;
    return out;
}

// Sleeps for `pause`, or until the CAs differ from `published`. `tls` may be null.
base::Task<void> wait_for_new_cas(base::Millis pause, const net::ServerTls* tls,
                                  ApiServices* services, std::string published) {
    constexpr base::Millis kCheckEvery{1000};
    for (; tls != nullptr && pause > kCheckEvery; pause -= kCheckEvery) {
        CO_TRY_VOID(co_await base::sleep_until_beat(kCheckEvery));
        if (published_cas(*tls, *services) != published) co_return base::Status();
    }
    co_return co_await base::sleep_for(pause);
}

}  // namespace

Worker::Worker(ApiServer& server, base::Loop& loop, std::shared_ptr<kvstore::Client> store)
    : server_(server),
      loop_(loop),
      store_(std::move(store)),
      caches_(loop, *store_, leader() != nullptr ? &leader()->caches_ : nullptr),
      flow_(std::make_unique<flow::FlowControl>(loop, caches_, *server.limits_)),
      registry_(*store_, caches_, leader() != nullptr ? &leader()->registry_ : nullptr),
      authorization_file_(std::make_unique<ReloadedFile>(
          loop, "--authorization-config", ReloadMetrics{"authorization"}, leader() == nullptr)),
      definitions_(loop, registry_),
      proxy_clients_(loop, options().egress.cluster),
      api_services_(std::make_unique<ApiServices>(loop, registry_, proxy_clients_,
                                                  options().authentication.front_proxy)),
      tasks_(loop),
      store_probe_(std::make_unique<StoreProbe>(
          *store_, caches_, tasks_, leader() != nullptr ? &leader()->store_probe() : nullptr)),
      watches_(loop) {
    ++server_.unbootstrapped_;
    ++server_.incomplete_;
    definitions_.on_change = [this](const auto& definition) { end_watches(definition); };
}

Worker::~Worker() = default;

Worker* Worker::leader() const {
    return &server_.sequencer_ == this ? nullptr : &server_.sequencer_;
}

const ApiServerOptions& Worker::options() const {
    return server_.options_;
}

const std::vector<Worker*>& Worker::serving_loops() const {
    return server_.serving_;
}

SharedOpenApi& Worker::openapi() {
    return server_.openapi_;
}

ServiceAccountTokens& Worker::tokens() {
    return server_.authentication_.tokens();
}

base::Task<Authenticated> Worker::authenticate_token(std::string token,
                                                     std::vector<std::string> audiences,
                                                     Waiter waiter) {
    return server_.authentication_.authenticate_token(this, std::move(token), std::move(audiences),
                                                      std::move(waiter));
}

bool Worker::all_complete() const {
    return server_.incomplete_ == 0;
}

bool Worker::all_bootstrapped() const {
    return server_.unbootstrapped_ == 0;
}

void Worker::mount(std::string prefix, Handler handler) {
    mounted_prefix_ = std::move(prefix);
    mounted_ = std::move(handler);
}

base::Status Worker::configure() {
    Admission& admission = registry_.admission();
    admission.webhooks().calls().set_egress(options().egress);
    admission.mount_tokens = !options().service_accounts.signing_key.empty() ||
                             !options().service_accounts.signing_endpoint.empty();
    admission.service_ranges = options().service_ranges;
    if (options().admission) admission.config = options().admission;
    admission.manifests = server_.manifests_.get();
    registry_.converter().calls().set_egress(options().egress);
    registry_.set_event_ttl(options().event_ttl);
    TRY_VOID(configure_authorizer(loop_, options().authorization, options().egress.control_plane,
                                  registry_.authorizer(), *authorization_file_,
                                  server_.webhook_decisions_));
    return admission.choose(options().enabled_admission, options().disabled_admission);
}

void Worker::make_http_server() {
    net::ServerHandlers handlers;
    handlers.on_exchange = [this](std::shared_ptr<net::Exchange> exchange) {
        if (!options().hsts.empty())
            exchange->on_start([this](int, net::Headers* headers) {
                headers->set("strict-transport-security", options().hsts);
            });
        if (mounted_ && exchange->target().starts_with(mounted_prefix_))
            return serve_mounted(std::move(exchange));
        return serve(std::move(exchange), User());
    };
    handlers.on_connection = [this](std::weak_ptr<net::Connection> connection, bool crowded) {
        flow_->set_cluster_id(store_probe_->cluster());
        return flow_->add_connection(std::move(connection), crowded);
    };
    http_ = std::make_unique<net::Server>(loop_, options().http, std::move(handlers));
}

base::Status Worker::start() {
    CHECK(loop_.on_loop() && leader() != nullptr && server_.is_configured_);
    TRY_VOID(configure());
    make_http_server();
    TRY_VOID(http_->open());
    tasks_.spawn("bootstrap", bootstrap());
    return {};
}

base::Awaitable<void> Worker::bootstrap() {
    const auto& serving = options().http.tls;
    const net::ServerTls* const tls = leader() == nullptr && serving ? &*serving : nullptr;
    base::Retry retry({base::Millis(250), base::Millis(5000)});
    bool was_complete = false;
    bool has_logged_postponement = false;
    for (bool has_logged = false; !tasks_.stopping();) {
        base::Status done = base::unavailable("the caches are not loaded");
        const bool is_trying = caches_.ready() && tokens().is_ready() &&
                               (leader() == nullptr || server_.is_bootstrapped_);
        ApiServices* const services = api_services_.get();
        const std::string cas = is_trying && tls != nullptr ? published_cas(*tls, *services) : "";
        if (is_trying) done = base::Status();
        base::Status postponed;
        if (is_trying && leader() == nullptr) {
            // After a reload this enqueues the CRDs, also where no request asks for one.
            definitions_.all();
            done = co_await bootstrap_cluster(*this, *server_.endpoints_, &postponed);
        }
        if (done && http_) {
            const base::Status refreshed = co_await api_services_->refresh_identity();
            // Its CA is encrypted like a Secret, and only aggregated APIs need it.
            if (!refreshed)
                (refreshed.error().code == base::Code::kInternal ? postponed : done) = refreshed;
        }
        if (done && postponed && !std::exchange(was_complete, true)) --server_.incomplete_;
        if (done && !std::exchange(bootstrapped_, true)) {
            store_probe_->trouble("");  // starts the first probe
            server_.is_bootstrapped_ = true;
            --server_.unbootstrapped_;
        }
        if (!done && is_trying && !std::exchange(has_logged, true))
            LOG_INFO("apiserver", "{}: {}",
                     store_->lacks_leader()
                         ? "the datastore has no leader, so writes are not possible"
                         : "the bootstrap objects have not been created yet",
                     done.error().message);
        if (done && !postponed && !std::exchange(has_logged_postponement, true))
            LOG_WARN("apiserver", "serving requests, but the startup is incomplete; retrying: {}",
                     postponed.error().message);
        auto pause =
            bootstrapped_ ? options().bootstrap_interval : base::Millis(is_trying ? 250 : 10);
        if (bootstrapped_ && !was_complete) pause = retry.next_pause(pause);
        if (auto slept = co_await wait_for_new_cas(pause, tls, services, cas); !slept) co_return;
    }
}

void Worker::leave(bool has_peers) {
    leaving_ = true;
    tasks_.spawn("farewell", send_clients_away(has_peers && watches_.has_remote_clients()));
}

base::Awaitable<void> Worker::send_clients_away(bool in_stages) {
    // A load balancer that has not noticed yet would send them back here. That of a worker, whose
    // programs all watch, checks every two seconds.
    const base::Millis notice(in_stages ? 2'500 : 500);
    if (!in_stages) --server_.draining_;
    if (auto slept = co_await base::sleep_for(notice); !slept) co_return;
    http_->retire();
    if (!in_stages) co_return co_await watches_.hand_over();
    co_await watches_.hand_over_in_stages();
    --server_.draining_;
}

void Worker::begin_stop() {
    if (std::exchange(stopping_, true)) return;
    // GOAWAY goes first, or clients would reopen their watches on the same connections.
    if (http_) http_->begin_drain();
    watches_.tasks().spawn("end watches", watches_.hand_over());
    flow_->reject_waiting();
}

base::Awaitable<void> Worker::stop(base::Millis drain) {
    begin_stop();
    co_await tasks_.stop();
    co_await definitions_.stop();
    proxy_clients_.close();
    co_await api_services_->stop();
    co_await watches_.hand_over();
    authorization_file_->stop();
    base::Timer drained(loop_);
    drained.after(drain, [this] { registry_.authorizer().close(); });
    if (http_) co_await http_->stop(drain);
    registry_.authorizer().close();
    co_await watches_.hand_over();
    co_await flow_->drain();
    co_await watches_.tasks().stop();
    // The other workers' last requests still need the sequencer's feed.
    if (leader() != nullptr) co_await caches_.stop();
}

Documents& Worker::documents() {
    // Both numbers only grow, so the sum changes with either.
    documents_.expect(definitions_.generation() + api_services_->generation());
    return documents_;
}

// The CRD may show its objects differently now, so clients must list them again.
void Worker::end_watches(const CustomResourceDefinition& of) {
    watches_.cancel_if([&](const CacheWatch& watch) {
        const auto* resource = watch.options().resource;
        return !watch.options().survives_redefinition && resource->group == of.spec().group() &&
               resource->plural == of.spec().names().plural();
    });
}

base::Task<void> Worker::wait_for_caches() {
    if (auto loaded = co_await caches_.wait_for(1, base::Millis(10'000)); !loaded)
        co_return api::service_unavailable(
            "the API server is not ready: its caches have not been loaded from the datastore");
    co_return co_await caches_.catch_up();
}

}  // namespace apiserver
