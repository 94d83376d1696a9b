#pragma once
// EventRecorder: sends one kubelet's Events in order, in the background. An Event is dropped if the
// queue is full, the server rejects it, or the server stays unreachable. Used on the fleet's loop,
// and destroyed after the fleet's tasks have ended.

#include <list>
#include <string>

#include "api/proto/core_v1_event.pb.h"
#include "api/v1.h"
#include "simulate/hollow/wire/connection.h"

namespace tools::wire {

class EventRecorder {
  public:
    EventRecorder(Connection& connection, std::string node)
        : connection_(connection), node_(std::move(node)) {}

    // Queues an Event of type Normal.
    void record(const api::core::ObjectReference& object, const char* reason, std::string message);

  private:
    base::Awaitable<void> send_all();

    Connection& connection_;
    std::string node_;
    std::list<Request> queue_;  // send_all() runs exactly while it is not empty
    std::int64_t last_nanos_ = 0;
};

}  // namespace tools::wire
