#include "apiserver/registry/cel_runner.h"

#include <algorithm>
#include <string>
#include <utility>

#include "api/schema/cel/deadline.h"
#include "api/schema/custom_resource.h"
#include "api/util.h"
#include "apiserver/auth/authorizer.h"
#include "apiserver/request/phase.h"
#include "apiserver/request/tenant.h"
#include "base/account.h"
#include "base/check.h"
#include "base/virtual_time.h"

namespace apiserver {
namespace {

using Crd = api::apiextensions::CustomResourceDefinition;

// Returns whether the limit has interrupted the code.
bool run_within(api::cel::Deadline::Duration limit, const CelRunner::Code& code,
                const api::ResourceInfo* resource) {
    api::cel::Deadline deadline(limit);
    const api::cel::Deadline::Scope scope(deadline);
    code(resource);
    return deadline.has_ever_passed();
}

// The resource of `crd` in this version, in a new `table`.
const api::ResourceInfo* add_version(const api::Ptr<Crd>& crd, std::string_view version,
                                     api::CustomResources* table) {
    table->set(crd);
    const api::ResourceInfo* const stored = table->stored(crd->metadata().name());
    CHECK(stored != nullptr);
    const auto& versions = stored->custom->versions();
    const auto found =
        std::ranges::find(versions, version, [](const auto* one) { return one->info().version; });
    CHECK(found != versions.end());
    return &(*found)->info();
}

}  // namespace

base::Task<void> CelRunner::run(const User& user, const api::ResourceInfo* resource,
                                AccessChecks* checks, Code code) {
    const bool has_threads = base::running_loop() != nullptr && !base::in_virtual_time();
    for (bool is_slow = false;;) {
        if (!has_threads)
            run_within(api::cel::Deadline::kLimit, code, resource);
        else if (!is_slow)
            is_slow = run_within(kLoopLimit, code, resource);
        if (is_slow) CO_TRY_VOID(co_await run_aside(user, resource, checks, code));
        if (checks == nullptr || !checks->is_pending()) co_return base::Status();
        co_await checks->resolve();
    }
}

base::Task<void> CelRunner::run_aside(const User& user, const api::ResourceInfo* resource,
                                      AccessChecks* checks, const Code& code) {
    KeyQueues::Turn turn;
    {
        const flow::PhaseScope phase(flow::Phase::kQueue);
        turn = co_await tenants_->enter(std::string(flow::tenant_of(user.name)));
    }
    CO_TRY_VOID(flow::check_deadline());
    api::Ptr<Crd> crd;
    if (resource != nullptr && resource->custom != nullptr)
        crd = resource->custom->shared_definition();
    const auto work = [&] {
        const auto began = base::thread_cpu_time();
        api::CustomResources table;
        run_within(api::cel::Deadline::kLimit, code,
                   crd ? add_version(crd, resource->version, &table) : resource);
        return base::thread_cpu_time() - began;
    };
    using Used = std::chrono::nanoseconds;
    const auto start = [&](base::UniqueFunction<void(Used)> resume) {
        const auto threads = threads_.lock();
        if (*threads == nullptr) *threads = std::make_unique<base::WorkerPool>("api-cel", kThreads);
        (*threads)->submit([&work, done = std::move(resume)]() mutable { done(work()); });
    };
    if (checks != nullptr) checks->set_loop(base::running_loop());
    const Used used = co_await base::suspend<Used>(start);
    if (checks != nullptr) checks->set_loop(nullptr);
    if (const auto& account = base::current_account()) account->charge(used);
    co_return flow::check_deadline();
}

}  // namespace apiserver
