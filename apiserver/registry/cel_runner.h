#pragma once
// CelRunner: runs the code of a request that may compile or evaluate CEL, which cannot suspend.
// Nearly all such code ends within kLoopLimit, on the request's loop. Otherwise it is interrupted,
// and runs again on another thread with the whole api::cel::Deadline. So the short limit decides
// only where the code runs, never its result. One for each process; called on any API loop.

#include <chrono>
#include <functional>
#include <memory>

#include "api/scheme.h"
#include "apiserver/registry/key_queues.h"
#include "apiserver/request/user.h"
#include "base/coro.h"
#include "base/guarded.h"
#include "base/loop.h"

namespace apiserver {

class AccessChecks;

class CelRunner {
  public:
    static constexpr std::chrono::milliseconds kLoopLimit{20};
    static constexpr unsigned kThreads = 2;

    // It may be called several times, and must then replace its earlier results. It may read only
    // what no loop changes. A custom resource changes with its CRD, so on another thread `resource`
    // is a private copy.
    using Code = std::function<void(const api::ResourceInfo* resource)>;

    // Calls `code` until it was not interrupted early, and none of its `checks` is pending. Each
    // tenant uses one thread at a time. Fails only if the request times out meanwhile. `resource`
    // and `checks` may be null. The arguments outlive the task.
    base::Task<void> run(const User& user, const api::ResourceInfo* resource, AccessChecks* checks,
                         Code code);

  private:
    base::Task<void> run_aside(const User& user, const api::ResourceInfo* resource,
                               AccessChecks* checks, const Code& code);

    std::shared_ptr<KeyQueues> tenants_ = std::make_shared<KeyQueues>();
    base::Guarded<std::unique_ptr<base::WorkerPool>> threads_;  // started at their first use
};

}  // namespace apiserver
