#include "scheduler/binder.h"

#include "api/status.h"
#include "api/util.h"
#include "base/conditions.h"
#include "base/log.h"

namespace scheduler {
namespace {

// Whether what was asked for surely has not happened.
bool was_refused(const base::Error& error) {
    const int status = api::http_status(error);
    return status >= 400 && status < 500;
}

base::Result<bool> are_devices_ready(const Binding& binding, const Objects& objects,
                                     std::chrono::system_clock::time_point began) {
    bool all_ready = true;
    for (const auto& grant : binding.devices) {
        const auto claim = objects.get<devices::ResourceClaim>(api::key_of(*grant.claim));
        const std::string& name = grant.claim->metadata().name();
        if (claim == nullptr || !is_reserved_for(*claim, *binding.pod->pod))
            return base::unavailable("claim " + name + " is no longer reserved for the pod");
        TRY(const bool is_ready, is_ready_to_bind(*claim));
        if (is_ready) continue;
        all_ready = false;
        const auto& allocation = claim->status().allocation();
        const auto since = allocation.has_allocationtimestamp()
                               ? std::min(began, api::from_time(allocation.allocationtimestamp()))
                               : began;
        if (since < api::wall_now() - grant.binding_timeout)
            return base::unavailable("device binding timeout: claim=" + name);
    }
    return all_ready;
}

}  // namespace

bool has_binding_conditions(const Binding& binding) {
    return std::ranges::any_of(binding.devices, [](const DeviceGrant& grant) {
        return has_binding_conditions(grant.allocation ? *grant.allocation
                                                       : grant.claim->status().allocation());
    });
}

base::Task<void> wait_for_devices(Binding binding, const Objects* objects,
                                  std::function<base::Status()> check) {
    const auto began = api::wall_now();
    for (base::Retry poll({base::Millis(10), base::Millis(1000)});;) {
        CO_TRY_VOID(check());
        CO_TRY(const bool is_ready, are_devices_ready(binding, *objects, began));
        if (is_ready) co_return base::Status();
        CO_TRY_VOID(co_await base::sleep_for(poll.next_pause()));
    }
}

base::Task<void> Binder::prepare(Binding binding, Wait wait) {
    // The kubelet would wait for the claim of an earlier attempt.
    if (binding.pod->pod->status().has_extendedresourceclaimstatus())
        CO_TRY_VOID(co_await claims_->discard(
            binding.pod->pod,
            binding.pod->pod->status().extendedresourceclaimstatus().resourceclaimname()));
    for (const auto& grant : binding.devices)
        CO_TRY_VOID(co_await claims_->reserve(binding.pod->pod, grant));
    if (has_binding_conditions(binding)) co_return co_await wait(binding);
    co_return base::Status();
}

base::Task<void> Binder::give_node(PodInfoPtr pod, std::string node) {
    CO_TRY(const bool is_bound, co_await extenders_->bind(pod, node));
    if (is_bound) co_return base::Status();
    const auto bound = co_await pods_.bind(pod->pod, std::move(node));
    if (!bound) co_return bound.error().with_context("running Bind plugin \"DefaultBinder\"");
    co_return base::Status();
}

base::Awaitable<void> Binder::take_back(Binding binding) {
    for (const auto& grant : binding.devices) {
        const auto released = co_await claims_->release(binding.pod->pod, grant);
        if (!released)
            LOG_WARN("scheduler", "failed to release ResourceClaim {} from pod {}: {}",
                     api::key_of(*grant.claim), binding.pod->key, released.error().message);
    }
}

base::Task<void> Binder::bind(Binding binding, Wait wait) {
    auto done = co_await prepare(binding, std::move(wait));
    if (!done) {
        // The next leader continues with the reserved claims.
        if (done.error().code == base::Code::kCancelled) co_return done;
        done = done.error().with_context("running PreBind plugin \"DynamicResources\"");
    }
    const bool is_prepared = bool(done);
    if (done) done = co_await give_node(binding.pod, binding.node);
    // A rejection may mean that an earlier attempt bound the pod, so its reservations stay.
    if (is_prepared)
        std::erase_if(binding.devices, [&](const DeviceGrant& grant) {
            return is_reserved_for(*grant.claim, *binding.pod->pod);
        });
    // A pod that may have got its node after all must keep its devices; if it has not, it finds
    // them at its next try.
    if (!done && (!is_prepared || was_refused(done.error()))) co_await take_back(binding);
    co_return done;
}

}  // namespace scheduler
