#include "simulate/hollow/wire/event_recorder.h"

#include <fmt/format.h>

#include "api/util.h"

namespace tools::wire {
namespace {

// As in client-go.
constexpr std::size_t kMaxQueuedEvents = 1000;
constexpr int kEventAttempts = 12;
constexpr base::Millis kEventRetryPause{10'000};

}  // namespace

void EventRecorder::record(const api::core::ObjectReference& object, const char* reason,
                           std::string message) {
    if (queue_.size() >= kMaxQueuedEvents) return;
    const auto now = api::wall_now();
    // It makes the name unique.
    last_nanos_ = std::max<std::int64_t>(last_nanos_ + 1,
                                         std::chrono::nanoseconds(now.time_since_epoch()).count());
    const std::string namespace_name =
        object.namespace_().empty() ? "default" : object.namespace_();
    api::core::Event event;
    event.mutable_metadata()->set_name(fmt::format("{}.{:x}", object.name(), last_nanos_));
    event.mutable_metadata()->set_namespace_(namespace_name);
    *event.mutable_involvedobject() = object;
    event.set_reason(reason);
    event.set_message(std::move(message));
    event.mutable_source()->set_component("kubelet");
    event.mutable_source()->set_host(node_);
    *event.mutable_firsttimestamp() = *event.mutable_lasttimestamp() = api::to_time(now);
    event.set_count(1);
    event.set_type("Normal");
    event.set_reportingcomponent("kubelet");
    event.set_reportinginstance(node_);
    queue_.push_back(object_request("POST", "/api/v1/namespaces/" + namespace_name + "/events",
                                    {"v1", "Event"}, event));
    if (queue_.size() == 1) connection_.fleet().tasks.spawn("events", send_all());
}

base::Awaitable<void> EventRecorder::send_all() {
    for (; !queue_.empty(); queue_.pop_front()) {
        for (int attempt = 0; attempt < kEventAttempts; ++attempt) {
            Request request = queue_.front();
            const auto sent = co_await connection_.call(std::move(request));
            if (sent) break;
            connection_.fleet().stats.add_error(sent.error().with_context("create an Event"));
            if (sent.error().code != base::Code::kUnavailable) break;
            if (!co_await base::sleep_for(kEventRetryPause)) co_return;
        }
    }
}

}  // namespace tools::wire
