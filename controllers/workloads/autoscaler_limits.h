#pragma once
// How far and how fast an autoscaler goes after what its metrics ask for: stabilization, policies,
// least and most replicas. Pure; the history is the caller's, and bounded by an hour.

#include <map>
#include <string>
#include <vector>

#include "api/proto/autoscaling_v2.pb.h"
#include "controllers/pod_util.h"

namespace controllers {

// What one has to remember of an autoscaler. It is lost with the process, as upstream's is.
struct ScaleHistory {
    struct Change {
        std::int32_t by = 0;  // below 0: pods were taken away
        WallTime at{};
    };
    // When each number was recommended last.
    std::map<std::int32_t, WallTime> recommended;
    std::vector<Change> changes;
};

struct Reason {
    std::string reason;
    std::string message;
};

struct Limited {
    std::int32_t replicas = 0;
    bool is_limited = false;
    Reason able;   // of the condition AbleToScale
    Reason range;  // of ScalingLimited
};

struct Wish {
    std::int32_t current = 0;
    std::int32_t wanted = 0;  // by the metrics
    std::int32_t least = 1;
    std::chrono::seconds down_window{300};  // where the autoscaler does not say
    WallTime now{};
};

// Remembers what was wanted.
Limited limit_replicas(const api::autoscalingv2::HorizontalPodAutoscalerSpec& spec,
                       const Wish& wish, ScaleHistory* history);
// Remembers that so many more, or fewer, are there from now on.
void note_change(std::int32_t by, WallTime now, ScaleHistory* history);

}  // namespace controllers
