#include "apiserver/registry/identity_lease.h"

#include <boost/asio/ip/host_name.hpp>

#include "api/names.h"
#include "api/proto/coordination_v1.pb.h"
#include "api/status.h"
#include "api/util.h"
#include "apiserver/config/server_id.h"
#include "apiserver/registry/registry.h"
#include "base/log.h"
#include "base/random.h"

namespace apiserver {
namespace {

using api::coordination::Lease;

constexpr const char* kIdentityLabel = "apiserver.kubernetes.io/identity";
constexpr const char* kComponent = "kube-apiserver";
constexpr int kLeaseSeconds = 3600;

Lease make_lease(const std::string& host) {
    Lease out;
    auto* m = out.mutable_metadata();
    m->set_name(api_server_id());
    m->set_namespace_("kube-system");
    (*m->mutable_labels())[kIdentityLabel] = kComponent;
    if (api::bad_label_value(host).empty()) (*m->mutable_labels())["kubernetes.io/hostname"] = host;
    out.mutable_spec()->set_holderidentity(m->name() + "_" + base::random_uuid());
    out.mutable_spec()->set_leasedurationseconds(kLeaseSeconds);
    return out;
}

base::Task<api::ObjectPtr> renew_lease(Registry* registry, const Lease* lease) {
    const auto& leases = api::resource_of<Lease>();
    Registry::Transform replace = [lease](const api::Message& current) {
        auto out = api::clone(current);
        out->MergeFrom(*lease);
        api::mutable_meta(out.get())->clear_resourceversion();
        return out;
    };
    auto updated = co_await registry->update(leases, "kube-system", lease->metadata().name(), "",
                                             std::move(replace), WriteContext::own());
    if (updated || !api::is_not_found(updated.error())) co_return updated;
    co_return co_await registry->create(leases, "kube-system", api::clone(*lease),
                                        WriteContext::own());
}

base::Awaitable<void> delete_expired(Registry* registry, std::int64_t now) {
    const auto& leases = api::resource_of<Lease>();
    std::vector<api::Ptr<Lease>> expired;
    registry->caches().of(leases).for_each(
        leases.storage_key("kube-system", ""), [&](const CachedPtr& cached) {
            const auto lease = api::as<Lease>(cached->object());
            if (api::label(*lease, kIdentityLabel) == kComponent &&
                lease->spec().renewtime().seconds() < now - lease->spec().leasedurationseconds())
                expired.push_back(lease);
            return true;
        });
    for (const auto& lease : expired) {
        RemoveOptions unchanged;
        unchanged.options.resource_version = lease->metadata().resourceversion();
        // After a failure, the next round tries again.
        (void)co_await registry->remove(leases, "kube-system", lease->metadata().name(), unchanged,
                                        WriteContext::own());
    }
}

}  // namespace

base::Awaitable<void> keep_identity_lease(Registry* registry, const base::TaskGroup* tasks) {
    constexpr base::Millis kRetry{1000};
    constexpr base::Millis kRenewEvery{10'000};
    Lease lease = make_lease(boost::asio::ip::host_name());
    bool is_failing = false;
    for (base::Millis pause = kRetry; !tasks->stopping();) {
        if (const auto slept = co_await base::sleep_for(pause); !slept) co_return;
        if (!registry->caches().ready()) continue;
        pause = kRenewEvery;
        const std::int64_t now = api::to_time(api::wall_now()).seconds();
        lease.mutable_spec()->mutable_renewtime()->set_seconds(now);
        const auto renewed = co_await renew_lease(registry, &lease);
        if (!std::exchange(is_failing, !renewed) && !renewed && !tasks->stopping())
            LOG_WARN("apiserver", "cannot renew the identity Lease: {}", renewed.error().message);
        co_await delete_expired(registry, now);
    }
}

}  // namespace apiserver
