#pragma once
// What autoscalers measure. Pure.

#include "api/v1.h"
#include "api/kinds/place.h"

namespace k8s::io::api::autoscaling::v2 {
class CrossVersionObjectReference;
class HorizontalPodAutoscalerSpec;
}  // namespace k8s::io::api::autoscaling::v2

namespace kinds {

// Its kind, name and version.
void check_scaled_object(const api::autoscalingv2::CrossVersionObjectReference& object,
                         const Place& at);
void check_metrics(const api::autoscalingv2::HorizontalPodAutoscalerSpec& spec, const Place& at);

}  // namespace kinds
