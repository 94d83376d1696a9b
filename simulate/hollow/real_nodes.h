#pragma once
// RealNodeWatch: keeps hollow nodes out of a cluster that runs real pods, because they would report
// pods as running, and Jobs as complete, that never ran. Lives on the given loop; the client
// belongs to the same loop.

#include <chrono>
#include <functional>
#include <memory>

#include "api/client/informer.h"
#include "api/proto/core_v1_node.pb.h"

namespace tools {

// FailedPrecondition if a kubelet has written `node`. With `adopts`, only if it did so recently, so
// that the Nodes of a restored snapshot can be simulated. Pure.
base::Status check_not_real(const api::core::Node& node, bool adopts,
                            std::chrono::system_clock::time_point now);

class RealNodeWatch {
  public:
    // It calls `on_verdict` with success once it has listed the Nodes and found no real one, and
    // with an error whenever it finds one. No call follows an error. It starts at once.
    RealNodeWatch(base::Loop& loop, std::shared_ptr<api::Client> client, bool adopts,
                  std::function<void(base::Status)> on_verdict);

    // Await it before destruction.
    base::Awaitable<void> stop();
    // If it has found a real Node, deletes the hollow ones and their StorageClass, which would
    // still attract pods and claims. Await it once nothing creates them again.
    base::Task<void> clear_away_hollow_nodes();

  private:
    void conclude(base::Status verdict);

    std::shared_ptr<api::Client> client_;
    api::Informer nodes_;
    base::Timer until_synced_;
    std::function<void(base::Status)> on_verdict_;
    bool has_ended_ = false;
    bool has_found_one_ = false;
};

}  // namespace tools
