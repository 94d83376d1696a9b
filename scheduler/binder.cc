#include "scheduler/binder.h"

#include "api/status.h"
#include "base/log.h"

namespace scheduler {
namespace {

// Whether what was asked for surely has not happened.
bool was_refused(const base::Error& error) {
    const int status = api::http_status(error);
    return status >= 400 && status < 500;
}

}  // namespace

base::Task<void> Binder::prepare(Binding binding) {
    for (const auto& grant : binding.devices) {
        const auto reserved = co_await claims_->reserve(binding.pod->pod, grant);
        if (!reserved)
            co_return reserved.error().with_context("running PreBind plugin \"DynamicResources\"");
    }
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

base::Task<void> Binder::bind(Binding binding) {
    auto done = co_await prepare(binding);
    const bool is_prepared = bool(done);
    if (done) done = co_await give_node(binding.pod, binding.node);
    // A pod that may have got its node after all must keep its devices; if it has not, it finds
    // them at its next try.
    if (!done && (!is_prepared || was_refused(done.error()))) co_await take_back(binding);
    co_return done;
}

}  // namespace scheduler
