#pragma once
// ApiServer: the Kubernetes API over one loop: HTTPS in front, the watch cache and the registry
// behind, a kvstore::Client underneath. Any number of them serve one store side by side.
//
// To use several cores, one is the sequencer and the others are its workers, each on its own loop.
// The sequencer watches the store, accepts connections and runs the background tasks. A worker
// serves the connections that it is handed, with its own indexes over the sequencer's objects.

#include <atomic>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "api/address_range.h"
#include "apiserver/audit/options.h"
#include "apiserver/auth/authorizer.h"
#include "apiserver/auth/options.h"
#include "apiserver/auth/service_account_tokens.h"
#include "apiserver/auth/user.h"
#include "apiserver/auth/waiter.h"
#include "apiserver/cache/object_cache.h"
#include "apiserver/custom/definitions.h"
#include "apiserver/discovery/documents.h"
#include "apiserver/external/egress.h"
#include "apiserver/flow/options.h"
#include "apiserver/http/context.h"
#include "apiserver/http/heartbeat_batcher.h"
#include "apiserver/http/request_metrics.h"
#include "apiserver/http/shared_pieces.h"
#include "apiserver/operations/watch_set.h"
#include "apiserver/proxy/clients.h"
#include "apiserver/proxy/kubelets.h"
#include "apiserver/registry/master_endpoints.h"
#include "apiserver/registry/registry.h"
#include "base/coro.h"
#include "base/fair_limit.h"
#include "base/lru_cache.h"
#include "client/client.h"
#include "kvstore/client.h"
#include "net/server.h"

namespace apiserver {

struct AdmissionConfig;
class ApiServices;
class ExternalTokens;
class ReloadedFile;
class StoreProbe;
namespace flow {
class FlowControl;
}

struct ApiServerOptions {
    net::ServerOptions http;
    std::string hsts;  // the Strict-Transport-Security header, if any
    // Content of a token file (Authenticator::load_tokens); empty: no tokens.
    std::string tokens_csv;
    // Without keys, service accounts have no tokens.
    TokenSettings service_accounts;
    // Admission::choose().
    std::vector<std::string> enabled_admission;
    std::vector<std::string> disabled_admission;
    std::shared_ptr<const AdmissionConfig> admission;  // null: the defaults
    // Admission::service_ranges.
    std::vector<api::AddressRange> service_ranges = *api::parse_ranges(api::kDefaultServiceRange);
    base::Millis event_ttl = std::chrono::hours(1);
    AuthenticationOptions authentication;
    AuthorizationOptions authorization;
    bool anonymous = true;
    // Clear text on loopback for benchmarks: there are no certificates, so everybody is an
    // administrator.
    bool insecure = false;
    // Where this server is reached, for the endpoints of the service `kubernetes`. Empty: not
    // published.
    std::string advertise_address;
    std::uint16_t advertise_port = 0;
    // If false, another component maintains those endpoints.
    bool reconciles_endpoints = true;
    KubeletOptions kubelets;
    Egress egress;
    audit::Options audit;
    flow::Options flow;
    std::string version = api::kKubernetesVersion;
    // Paths on the same port that are no affair of Kubernetes: who asks is not looked at.
    std::string other_paths;  // their prefix; "": there are none
    std::function<base::Awaitable<void>(std::shared_ptr<net::Exchange>)> serve_other_path;
};

class ApiServer {
  public:
    // `loop` and `store` outlive it; both are used on the loop. With a `sequencer`, which outlives
    // it, this is a worker.
    ApiServer(base::Loop& loop, std::shared_ptr<kvstore::Client> store, ApiServerOptions options,
              ApiServer* sequencer = nullptr);
    ~ApiServer();
    ApiServer(const ApiServer&) = delete;
    ApiServer& operator=(const ApiServer&) = delete;

    // Loads every setting and file of its options, as start() does first. Call only one of them.
    base::Status configure();
    // Binds and serves; the bound port. Requests for objects wait until the caches are loaded
    // (readyz tells). A worker binds nothing and returns 0. `workers` have been started; they leave
    // and stop with this one.
    base::Result<std::uint16_t> start(std::vector<ApiServer*> workers = {});
    // /readyz fails from here on. All else goes on, but when load balancers have had time to
    // notice, clients are asked to go elsewhere: none of them loses a request.
    void leave();
    // /readyz fails from here on, watches end, running requests get `drain` to end.
    base::Awaitable<void> stop(base::Millis drain);

    base::Loop& loop() { return loop_; }
    CacheSet& caches() { return caches_; }
    Registry& registry() { return registry_; }
    const Authorizer& authorizer() const { return registry_.authorizer(); }
    WatchSet& watches() { return watches_; }
    SharedPieces& shared_pieces() { return shared_pieces_; }
    flow::FlowControl& flow() { return *flow_; }
    // Returns once they are loaded and have caught up. ServiceUnavailable after ten seconds.
    base::Task<void> wait_for_caches();
    // Those of this process that serve connections: the workers, or else the sequencer.
    std::vector<ApiServer*> serving_loops();
    // Once it has started; not of a worker.
    MasterEndpoints& endpoints() { return *endpoints_; }
    Definitions& definitions() { return definitions_; }
    // Other API servers behind this one.
    ApiServices& api_services() { return *api_services_; }
    ProxyClients& proxy_clients() { return proxy_clients_; }
    Documents& documents();
    const ApiServerOptions& options() const { return options_; }
    bool ready() const { return caches_.ready() && all_bootstrapped() && !stopping_ && !leaving_; }
    bool stopping() const { return stopping_; }
    bool leaving() const { return leaving_; }
    StoreProbe& store_probe() { return *store_probe_; }
    ServiceAccountTokens& tokens() { return tokens_; }
    // Who a bearer token belongs to, and for which of `audiences` it is; none: those of this API.
    // Unauthenticated when nobody.
    base::Task<Authenticated> authenticate_token(std::string token,
                                                 std::vector<std::string> audiences, Waiter waiter);

    // For health checks: name → what is wrong ("" nothing).
    using HealthCheck = std::pair<std::string, std::function<std::string()>>;
    std::vector<HealthCheck> health_checks(bool readiness) const;

    // Of the same process, for use on any loop: no HTTP, no encoding. Acts as `user`. The server
    // outlives it. Calls are authorized and admitted, but not audited; `field_manager` owns the
    // fields that they write, by default the last part of the user's name.
    std::shared_ptr<api::Client> make_client(User user, std::string field_manager = {});
    // Serves one request. A `user` with a name was authenticated by the caller's own listener, and
    // the request's credentials are ignored.
    base::Awaitable<void> serve(std::shared_ptr<net::Exchange> exchange, User user);

  private:
    base::Awaitable<void> serve_outside_api(std::shared_ptr<net::Exchange> exchange);
    base::Task<void> dispatch(std::shared_ptr<RequestContext> context);
    // Authenticates and impersonates. Afterwards `context->user` is whom the request acts as.
    base::Task<void> identify(std::shared_ptr<RequestContext> context);
    base::Task<void> apply_impersonation(std::shared_ptr<RequestContext> context);
    base::Status configure_access();
    // Ends the calls to identity providers and authorization webhooks.
    void close_access();
    const api::ResourceInfo* resource_named(const RequestInfo& info);
    base::Task<void> dispatch_resource(std::shared_ptr<RequestContext> context);
    base::Task<User> authenticate(RequestContext* context);
    // A static, bootstrap or service account token.
    base::Task<Authenticated> authenticate_own_token(std::string token,
                                                     std::vector<std::string> audiences,
                                                     Waiter waiter);
    base::Task<Authenticated> authenticate_service_account(std::string token,
                                                           std::vector<std::string> audiences,
                                                           Waiter waiter);
    // Waits until the caches are fresh. Anybody can cause this, so only some may wait at a time.
    base::Task<void> refresh_for_unknown_token(Waiter waiter);
    void note_legacy_token(const api::TokenClaims& claims);
    base::Task<void> serve_other(std::shared_ptr<RequestContext> context);
    base::Awaitable<void> bootstrap();
    base::Awaitable<void> keep_endpoints();
    base::Awaitable<void> keep_flow_conditions();
    base::Awaitable<void> send_clients_away();
    base::Awaitable<void> withdraw_endpoint();
    void end_watches(const CustomResourceDefinition& of);
    base::Awaitable<void> stop_workers(base::Millis drain);
    bool all_bootstrapped() const { return sequencer_.unbootstrapped_ == 0; }
    bool is_worker() const { return &sequencer_ != this; }

    base::Loop& loop_;
    std::shared_ptr<kvstore::Client> store_;
    ApiServerOptions options_;
    ApiServer& sequencer_;  // itself, unless it is a worker
    std::vector<ApiServer*> workers_;
    // Of the sequencer, and used by its workers too.
    std::unique_ptr<audit::Log> audit_log_;  // null: there is none
    std::atomic<int> unbootstrapped_ = 0;    // among the sequencer and its workers
    std::atomic<bool> bootstrapped_ = false;
    Authenticator authenticator_;
    ServiceAccountTokens tokens_;
    // The Secrets that have been labeled as used, by day and key.
    base::LruCache<bool> noted_{1 << 20};
    base::FairLimit unknown_tokens_{kWaitingBytes};  // requests that wait for the caches
    CacheSet caches_;
    std::unique_ptr<flow::FlowControl> flow_;
    Registry registry_;
    std::unique_ptr<ExternalTokens> external_tokens_;
    std::unique_ptr<ReloadedFile> authorization_file_;
    base::FairLimit impersonating_{kWaitingBytes};  // requests that wait for a webhook
    std::unique_ptr<MasterEndpoints> endpoints_;
    Definitions definitions_;
    Documents documents_;
    ProxyClients proxy_clients_;
    std::unique_ptr<ApiServices> api_services_;
    base::TaskGroup tasks_;
    std::unique_ptr<StoreProbe> store_probe_;
    base::WorkerPool aside_{"api-aside", 1};
    std::unique_ptr<net::Server> http_;
    WatchSet watches_;
    SharedPieces shared_pieces_{loop_};
    HeartbeatBatcher heartbeats_{loop_};
    RequestMetrics request_metrics_;
    bool stopping_ = false;
    bool leaving_ = false;
};

// What a first start makes, and every start checks: system namespaces, RBAC's default roles and
// bindings, the service `kubernetes` with its endpoints, and what other API servers need to
// authenticate its users. Answers whether all of it stands.
base::Task<void> bootstrap_cluster(ApiServer& server);

// Discovery and OpenAPI documents; false when `path` is none of theirs.
base::Task<bool> serve_discovery(ApiServer& server, std::shared_ptr<RequestContext> context);
// /.well-known/openid-configuration and /openid/v1/jwks; false when `path` is another, or there is
// nothing to tell.
bool serve_openid(ApiServer& server, RequestContext& context);
// /healthz, /livez, /readyz (with ?verbose, ?exclude= and sub-paths), /version, /metrics,
// /metrics/slis, /statusz and /flagz; false when `path` is another.
base::Awaitable<bool> serve_health(ApiServer& server, std::shared_ptr<RequestContext> context);

}  // namespace apiserver
