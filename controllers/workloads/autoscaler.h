#pragma once
// The controller of HorizontalPodAutoscalers: every period it reads the scale of each one's target
// and its metrics, and sets how many pods there should be. What a metric asks for:
// autoscaler_usage.h; how far one goes after it: autoscaler_limits.h.

#include <memory>
#include <optional>
#include <string>

#include "api/proto/autoscaling_v2.pb.h"
#include "api/client/controller.h"
#include "api/client/events.h"
#include "controllers/settings.h"

namespace controllers {

struct ScaleDecision {
    std::int32_t replicas = 0;
    std::string reason;  // why it is another number than now
};
// What needs no metrics: a number outside of the bounds, or a target that somebody scaled to zero;
// nullopt: they have to be asked. `zeroed`: the autoscaler itself did that. Pure.
std::optional<ScaleDecision> decide_by_bounds(
    const api::autoscalingv2::HorizontalPodAutoscalerSpec& spec, std::int32_t current, bool zeroed);

std::unique_ptr<api::Controller> make_autoscaler(base::Loop& loop,
                                                 std::shared_ptr<api::Client> client,
                                                 api::Informers& informers,
                                                 api::EventRecorder& events,
                                                 const AutoscalerOptions& options);

}  // namespace controllers
