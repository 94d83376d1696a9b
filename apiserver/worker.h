#pragma once
// Worker: the part of an API server that belongs to one loop: its connections and watches, and its
// own indexes, RBAC tables and admission chain over the objects that all workers share. It has no
// limit or credential of its own; those are in the ApiServer. Used on its loop.

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "apiserver/auth/authorizer.h"
#include "apiserver/custom/definitions.h"
#include "apiserver/discovery/documents.h"
#include "apiserver/http/context.h"
#include "apiserver/http/request_metrics.h"
#include "apiserver/http/shared_pieces.h"
#include "apiserver/operations/watch_set.h"
#include "apiserver/options.h"
#include "apiserver/proxy/clients.h"
#include "apiserver/registry/registry.h"
#include "apiserver/request/waiter.h"

namespace apiserver {

class ApiServer;
class ApiServices;
class ReloadedFile;
class SharedOpenApi;
class StoreProbe;
namespace flow {
class FlowControl;
}

class Worker {
  public:
    using Handler = std::function<base::Awaitable<void>(std::shared_ptr<net::Exchange>)>;

    // `server` and `loop` outlive it. `store` is used on the loop.
    Worker(ApiServer& server, base::Loop& loop, std::shared_ptr<kvstore::Client> store);
    ~Worker();
    Worker(const Worker&) = delete;
    Worker& operator=(const Worker&) = delete;

    // Passes the paths that begin with `prefix` to `handler`, audited but not authenticated.
    void mount(std::string prefix, Handler handler);
    // Makes it ready for connections. Call it between ApiServer::configure() and start().
    base::Status start();
    // Ends its watches, and gives running requests `drain` to end. ApiServer::stop() calls it.
    base::Awaitable<void> stop(base::Millis drain);
    // Serves one request. A `user` with a name was authenticated by the caller's own listener, and
    // the request's credentials are ignored.
    base::Awaitable<void> serve(std::shared_ptr<net::Exchange> exchange, User user);

    base::Loop& loop() { return loop_; }
    base::TaskGroup& tasks() { return tasks_; }
    CacheSet& caches() { return caches_; }
    Registry& registry() { return registry_; }
    const Authorizer& authorizer() const { return registry_.authorizer(); }
    WatchSet& watches() { return watches_; }
    SharedPieces& shared_pieces() { return shared_pieces_; }
    flow::FlowControl& flow() { return *flow_; }
    Definitions& definitions() { return definitions_; }
    ApiServices& api_services() { return *api_services_; }
    ProxyClients& proxy_clients() { return proxy_clients_; }
    StoreProbe& store_probe() { return *store_probe_; }
    Documents& documents();
    // Returns once they are loaded and have caught up. ServiceUnavailable after ten seconds.
    base::Task<void> wait_for_caches();

    bool ready() const { return caches_.ready() && all_bootstrapped() && !stopping_ && !leaving_; }
    bool stopping() const { return stopping_; }
    bool leaving() const { return leaving_; }
    // A name, and a function that returns the fault, or "" if there is none.
    using HealthCheck = std::pair<std::string, std::function<std::string()>>;
    std::vector<HealthCheck> health_checks(bool readiness) const;

    // What handlers need of the whole server.
    const ApiServerOptions& options() const;
    const std::vector<Worker*>& serving_loops() const;
    SharedOpenApi& openapi();
    ServiceAccountTokens& tokens();
    base::Task<Authenticated> authenticate_token(std::string token,
                                                 std::vector<std::string> audiences, Waiter waiter);

  private:
    friend class ApiServer;
    class Request;

    // Null if this is the sequencer.
    Worker* leader() const;
    base::Status configure();
    void make_http_server();
    // Keeps the front proxy's certificate current, and in the sequencer the bootstrap objects.
    base::Awaitable<void> bootstrap();
    bool all_bootstrapped() const;
    // Also the steps of bootstrap() that the server can serve requests without.
    bool all_complete() const;
    void leave(bool has_peers);
    base::Awaitable<void> send_clients_away(bool in_stages);
    // The part of stop() that does not wait.
    void begin_stop();
    void end_watches(const CustomResourceDefinition& of);
    base::Awaitable<void> serve_mounted(std::shared_ptr<net::Exchange> exchange);

    ApiServer& server_;
    base::Loop& loop_;
    std::shared_ptr<kvstore::Client> store_;
    CacheSet caches_;
    std::unique_ptr<flow::FlowControl> flow_;
    Registry registry_;
    std::unique_ptr<ReloadedFile> authorization_file_;
    Definitions definitions_;
    Documents documents_;
    ProxyClients proxy_clients_;
    std::unique_ptr<ApiServices> api_services_;
    base::TaskGroup tasks_;
    std::unique_ptr<StoreProbe> store_probe_;
    base::WorkerPool aside_{"api-aside", 1};
    std::unique_ptr<net::Server> http_;  // null if the server has only in-process clients
    std::string mounted_prefix_;
    Handler mounted_;
    WatchSet watches_;
    SharedPieces shared_pieces_{loop_};
    RequestMetrics request_metrics_;
    bool bootstrapped_ = false;
    bool stopping_ = false;
    bool leaving_ = false;
};

// Discovery and OpenAPI documents; false when `path` is none of theirs.
base::Task<bool> serve_discovery(Worker& server, std::shared_ptr<RequestContext> context);
// /.well-known/openid-configuration and /openid/v1/jwks; false when `path` is another, or there is
// nothing to tell.
bool serve_openid(Worker& server, RequestContext& context);
// /healthz, /livez, /readyz (with ?verbose, ?exclude= and sub-paths), /version, /metrics,
// /metrics/slis, /statusz and /flagz; false when `path` is another.
base::Awaitable<bool> serve_health(Worker& server, std::shared_ptr<RequestContext> context);

}  // namespace apiserver
