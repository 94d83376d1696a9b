#pragma once
// What the scheduler writes about pods. Used on the client's loop.

#include <memory>
#include <optional>
#include <string>

#include "api/client/client.h"
#include "scheduler/pod_info.h"

namespace scheduler {

class PodWriter {
  public:
    explicit PodWriter(std::shared_ptr<api::Client> client) : client_(std::move(client)) {}

    base::Task<void> bind(PodPtr pod, std::string node);
    // Sets status.nominatedNodeName, so that autoscalers keep the node while volumes are bound.
    base::Task<void> nominate(PodPtr pod, std::string node);

    struct Waits {
        std::string reason;
        std::string message;
        // The node where room is being made; "" for none, nullopt for what stands there.
        std::optional<std::string> nominated;
    };
    // Says in the status why the pod has no node; nothing when it has one by now.
    base::Task<void> say_why_it_waits(PodPtr pod, Waits why);

    // Deletes the pod, after its status says why; it has the time to end that it asks for. `pod`
    // may be trimmed.
    base::Task<void> preempt(PodPtr pod, std::string why);

  private:
    std::shared_ptr<api::Client> client_;
};

}  // namespace scheduler
