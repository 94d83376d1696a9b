#include "controllers/manager.h"

#include <vector>

#include "api/util.h"
#include "base/log.h"
#include "client/controller.h"
#include "client/elected.h"
#include "client/events.h"
#include "controllers/bootstrap_tokens.h"
#include "controllers/cluster_role_aggregation.h"
#include "controllers/cronjob.h"
#include "controllers/daemonset.h"
#include "controllers/deployment.h"
#include "controllers/device_eviction.h"
#include "controllers/disruption.h"
#include "controllers/endpoint_mirroring.h"
#include "controllers/endpoints.h"
#include "controllers/garbage_collector.h"
#include "controllers/job.h"
#include "controllers/legacy_tokens.h"
#include "controllers/namespace.h"
#include "controllers/node_lifecycle.h"
#include "controllers/node_ranges.h"
#include "controllers/pod_gc.h"
#include "controllers/policy_status.h"
#include "controllers/replicaset.h"
#include "controllers/resource_claims.h"
#include "controllers/resource_quota.h"
#include "controllers/root_ca.h"
#include "controllers/service_account.h"
#include "controllers/service_ranges.h"
#include "controllers/statefulset.h"
#include "controllers/storage_migration.h"
#include "controllers/token_secrets.h"
#include "controllers/trust_bundles.h"
#include "controllers/volumes.h"

namespace controllers {
namespace {

// As upstream.
constexpr base::Millis kNodeQuarantine{40 * 1000};

// One term of leadership: its informers and controllers are made anew, so that one who does not
// lead costs nothing.
class Term {
  public:
    Term(base::Loop& loop, const std::shared_ptr<api::Client>& client,
         const ManagerOptions& options, Authority& authority)
        : informers_(loop, client), tasks_(loop) {
        const auto recorder = [&](const char* component) -> api::EventRecorder& {
            api::EventRecorderOptions o;
            o.component = component;
            events_.push_back(std::make_unique<api::EventRecorder>(loop, client, o));
            return *events_.back();
        };
        auto& in = informers_;
        auto& nodes = recorder("node-controller");
        add(make_replicaset(loop, client, in, recorder("replicaset-controller")));
        add(make_replicationcontroller(loop, client, in, recorder("replication-controller")));
        add(make_deployment(loop, client, in, recorder("deployment-controller")));
        add(make_daemonset(loop, client, in, recorder("daemonset-controller")));
        add(make_statefulset(loop, client, in, recorder("statefulset-controller")));
        add(make_job(loop, client, in, recorder("job-controller")));
        add(make_job_orphans(loop, client, in));
        add(make_ttl_after_finished(loop, client, in));
        add(make_cronjob(loop, client, in, recorder("cronjob-controller")));
        add(make_autoscaler(loop, client, in, recorder("horizontal-pod-autoscaler"),
                            options.autoscaler));
        add(make_endpoints(loop, client, in));
        add(make_endpointslice(loop, client, in));
        add(make_endpoint_mirroring(loop, client, in));
        add(make_namespace(loop, client, in));
        add(make_garbage_collector(loop, client, in, recorder("garbage-collector-controller")));
        add(make_node_lifecycle(loop, client, in, nodes, options.node_grace));
        add(make_taint_eviction(loop, client, in, recorder("taint-eviction-controller")));
        add(make_node_ttl(loop, client, in));
        if (!options.node_ranges.empty())
            add(make_node_ranges(loop, client, in, recorder("cidrAllocator"), options.node_ranges));
        add(make_pod_gc(loop, client, in, kNodeQuarantine));
        add(make_disruption(loop, client, in, recorder("controllermanager")));
        add(make_cluster_role_aggregation(loop, client, in));
        add(make_resource_quota(loop, client, in));
        add(make_policy_status(loop, client, in));
        add(make_volume_binder(loop, client, in, recorder("persistentvolume-controller")));
        add(make_volume_protection(loop, client, in));
        add(make_ephemeral_volumes(loop, client, in, recorder("ephemeral_volume")));
        add(make_attach_detach(loop, client, in, recorder("attachdetach-controller")));
        add(make_volume_expansion(loop, in, recorder("volume_expand")));
        add(make_resource_claims(loop, client, in, recorder("resource_claim")));
        add(make_device_eviction(loop, client, in, recorder("device-taint-eviction-controller")));
        add(make_storage_migration(loop, client, in));
        add(make_legacy_tokens(loop, client, in, api::wall_now));
        add(make_certificates(loop, client, in, options.sign_certificate));
        add(make_bootstrap_tokens(loop, client));
        add(make_pod_certificate_cleaner(loop, client, in));
        add(make_trust_bundle_publisher(loop, client, authority));
        add(make_service_account(loop, client, in));
        add(make_service_ranges(loop, client, in));
        add(make_root_ca_publisher(loop, client, in, authority));
        if (options.token_key)
            add(make_token_secrets(loop, client, in, *options.token_key, authority));
    }

    void start() {
        for (auto& events : events_)
            events->start();
        informers_.start();
        tasks_.spawn("start of the controllers", run());
    }

    base::Awaitable<void> stop() {
        // Waiters in run() end, too.
        co_await tasks_.stop();
        for (auto& controller : controllers_)
            co_await controller->stop();
        co_await informers_.stop();
        for (auto& events : events_)
            co_await events->stop();
    }

  private:
    void add(std::unique_ptr<api::Controller> controller) {
        controllers_.push_back(std::move(controller));
    }
    base::Awaitable<void> run() {
        const auto synced = co_await informers_.wait_synced();
        if (!synced) co_return;
        LOG_INFO("controllers", "caches are filled, {} controllers start", controllers_.size());
        for (auto& controller : controllers_)
            controller->start();
    }

    api::Informers informers_;
    base::TaskGroup tasks_;
    std::vector<std::unique_ptr<api::EventRecorder>> events_;
    std::vector<std::unique_ptr<api::Controller>> controllers_;
};

}  // namespace

struct Manager::Impl {
    Impl(base::Loop& loop, std::shared_ptr<api::Client> client, ManagerOptions o)
        : options(std::move(o)),
          authority(options.root_ca),
          term(loop, client, "kube-controller-manager", options, [this, &loop, client] {
              return std::make_unique<Term>(loop, client, options, authority);
          }) {}

    ManagerOptions options;
    Authority authority;
    api::Elected<Term> term;
};

Manager::Manager(base::Loop& loop, std::shared_ptr<api::Client> client, ManagerOptions options)
    : impl_(std::make_unique<Impl>(loop, std::move(client), std::move(options))) {}
Manager::~Manager() = default;

void Manager::start() {
    impl_->term.start();
}
base::Awaitable<void> Manager::stop() {
    co_await impl_->term.stop();
}
void Manager::set_root_ca(std::string pem) {
    impl_->authority.set(std::move(pem));
}
bool Manager::leading() const {
    return impl_->term.leading();
}
std::string Manager::leader() const {
    return impl_->term.holder();
}

}  // namespace controllers
