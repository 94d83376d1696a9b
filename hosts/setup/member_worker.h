#pragma once
// MemberWorker: the worker that `init --worker` or `join --worker` adds to a control-plane node.
// Blocking; main thread.

#include "hosts/worker/worker_host.h"

namespace tools {

class MemberWorker {
  public:
    // `replaces` is as for plan_worker().
    MemberWorker(WorkerConfig config, std::string replaces)
        : config_(std::move(config)), replaces_(std::move(replaces)) {}

    // Checks the host, and changes nothing. `api` is as for plan_worker().
    base::Status plan(const MasterHost& host, const Config& config, const ApiEndpoint* api);
    // Once the control plane runs. It plans first if it has not.
    base::Status add(const MasterHost& host);

  private:
    WorkerConfig config_;
    std::string replaces_;
    bool is_planned_ = false;
};

}  // namespace tools
