#include "hosts/setup/member_worker.h"

#include "hosts/node/member_roles.h"
#include "hosts/system/own_address.h"
#include "hosts/system/progress.h"

namespace tools {

base::Status MemberWorker::plan(const MasterHost& host, const Config& config,
                                const ApiEndpoint* api) {
    TRY(const ClusterProfile cluster, profile_of(config));
    TRY_VOID(check_worker_address(address_towards(host.api_url()).value_or(""), cluster));
    // After a recovery, the Node is still there, and its local volumes depend on it.
    const bool returns = api != nullptr && succeeds_worker(host);
    TRY(config_, plan_worker(config_, cluster, api, returns ? host.name() : replaces_));
    is_planned_ = true;
    return {};
}

base::Status MemberWorker::add(const MasterHost& host) {
    // An interrupted run has prepared the control plane, and perhaps the worker.
    if (!is_planned_ && has_worker(config_.host_directory)) return start_worker();
    if (!is_planned_) {
        TRY(const Config config, host.config());
        const ApiEndpoint api{host.api_url(), host.api_tls()};
        TRY_VOID(plan(host, config, &api));
    }
    base::Status done = add_worker(config_, host);
    if (!done && !has_worker(config_.host_directory))
        say("the control plane runs; to retry, repeat this command, or run here what coxctl token "
            "create --worker prints");
    return done;
}

}  // namespace tools
