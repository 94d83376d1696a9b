#pragma once
// ApiServer: the Kubernetes API of one process, over a kvstore::Client. Any number of them serve
// one datastore side by side. It holds what must not depend on the number of workers: settings,
// limits, authentication, the audit log and the background tasks.
//
// Its own Worker, the sequencer, watches the datastore and accepts connections. It serves them too,
// unless there are further workers on other loops. Used on the sequencer's loop.

#include <atomic>
#include <memory>
#include <string>
#include <vector>

#include "apiserver/authentication.h"
#include "apiserver/discovery/shared_openapi.h"
#include "apiserver/registry/master_endpoints.h"
#include "apiserver/worker.h"

namespace apiserver {

namespace flow {
struct Limits;
}

class StaticManifests;
class Tracer;

class ApiServer {
  public:
    // `loop` outlives it. `store` is used on the loop.
    ApiServer(base::Loop& loop, std::shared_ptr<kvstore::Client> store, ApiServerOptions options);
    ~ApiServer();
    ApiServer(const ApiServer&) = delete;
    ApiServer& operator=(const ApiServer&) = delete;

    // Loads every setting and file of its options, unless it has done so. Starting implies it.
    base::Status configure();
    // Binds and serves, and returns the port. Requests for objects wait until the caches are loaded
    // (readyz tells). `workers` have been started; they leave and stop with the server.
    base::Result<std::uint16_t> start(std::vector<Worker*> workers = {});
    // For in-process clients only. It has no port, no identity Lease and no front proxy key.
    base::Status start_in_process();
    // /readyz fails from here on. All else goes on, but when load balancers have had time to
    // notice, clients are asked to go elsewhere: none of them loses a request. With `has_peers`,
    // their watches end in stages.
    void leave(bool has_peers = true);
    // Whether those stages are under way. They take at most nine seconds. Any thread.
    bool is_draining() const { return draining_ > 0; }
    // /readyz fails from here on, watches end, running requests get `drain` to end.
    base::Awaitable<void> stop(base::Millis drain);

    Worker& sequencer() { return sequencer_; }
    CacheSet& caches() { return sequencer_.caches(); }
    Registry& registry() { return sequencer_.registry(); }
    const ApiServerOptions& options() const { return options_; }
    bool ready() const { return sequencer_.ready(); }

    // Of the same process, for use on any loop: no HTTP, no encoding. Acts as `user`. The server
    // outlives it. Calls are authorized and admitted, but not audited; `field_manager` owns the
    // fields that they write, by default the last part of the user's name.
    std::shared_ptr<api::Client> make_client(User user, std::string field_manager = {});

  private:
    friend class Worker;

    base::Awaitable<void> keep_endpoints();
    void spread_clients();
    base::Awaitable<void> keep_flow_conditions();
    base::Awaitable<void> withdraw_endpoint();
    base::Awaitable<void> stop_workers(base::Millis drain);

    // Workers use these on their own loops. None is replaced once they serve.
    ApiServerOptions options_;
    std::unique_ptr<flow::Limits> limits_;
    Authentication authentication_;
    base::SharedCache<AccessDecision> webhook_decisions_{4 << 20};
    base::FairLimit impersonating_{kWaitingBytes};  // requests that wait for a webhook
    std::unique_ptr<audit::Log> audit_log_;         // null: there is none
    std::unique_ptr<StaticManifests> manifests_;    // likewise
    std::unique_ptr<Tracer> tracer_;                // likewise
    SharedOpenApi openapi_;
    std::vector<Worker*> serving_{&sequencer_};
    bool is_configured_ = false;
    std::atomic<bool> is_bootstrapped_ = false;  // the sequencer is
    std::atomic<int> unbootstrapped_ = 0;        // among all workers
    std::atomic<int> incomplete_ = 0;  // the workers that have not yet done every step
    std::atomic<int> draining_ = 0;    // the workers whose clients are still moving

    Worker sequencer_;
    std::vector<Worker*> workers_;  // the others
    std::unique_ptr<MasterEndpoints> endpoints_;
    base::Timer tick_timer_;
};

// What a first start makes, and every start checks: system namespaces, RBAC's default roles and
// bindings, the service `kubernetes` with its endpoints, and what other API servers need to
// authenticate its users. Returns an error unless the server can serve requests. A step that it can
// serve without, and that fails with Internal, such as for lack of a KMS plugin, sets `*postponed`.
base::Task<void> bootstrap_cluster(Worker& server, MasterEndpoints& endpoints,
                                   base::Status* postponed);

}  // namespace apiserver
