#pragma once
// The statuses that a kubelet reports during a pod's life. Pure; any thread.

#include <string>

#include "simulate/hollow/hollow_pods.h"

namespace tools::wire {

enum class PodStage {
    kCreating,  // Pending, with its containers waiting
    kStarted,   // Running, before the readiness probes have succeeded
    kReady,
    kStopped,
};

struct PodAddresses {
    std::string pod;
    std::string host;
};

// Moves `pod` to `stage`, and returns the patch that does so on the server: empty if none is
// needed.
std::string advance(api::core::Pod* pod, PodStage stage, const PodAddresses& addresses,
                    WallTime now);

}  // namespace tools::wire
