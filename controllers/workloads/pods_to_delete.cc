#include "controllers/workloads/pods_to_delete.h"

#include <algorithm>
#include <bit>
#include <cstdlib>
#include <tuple>

namespace controllers {
namespace {

int phase_rank(const std::string& phase) {
    return phase == "Pending" ? 0 : phase == "Unknown" ? 1 : 2;
}

long deletion_cost(const api::core::Pod& pod) {
    const auto text = api::annotation(pod, "controller.kubernetes.io/pod-deletion-cost");
    return text.empty() ? 0 : std::strtol(std::string(text).c_str(), nullptr, 10);
}

// The logarithm of an age; 0 for what is not yet.
int magnitude(WallTime since, WallTime now) {
    const auto age = std::chrono::duration_cast<std::chrono::seconds>(now - since).count();
    return age <= 0 ? 0 : static_cast<int>(std::bit_width(static_cast<std::uint64_t>(age)));
}

int ready_age(const api::core::Pod& pod, WallTime now) {
    const auto* ready = pod_condition(pod, "Ready");
    if (ready == nullptr || ready->status() != "True" || !ready->has_lasttransitiontime()) return 0;
    return magnitude(api::from_time(ready->lasttransitiontime()), now);
}

// The highest restart count of the regular containers and of the sidecars, negated.
std::pair<int, int> restart_rank(const api::core::Pod& pod) {
    int regular = 0;
    int sidecar = 0;
    for (const auto& status : pod.status().containerstatuses())
        regular = std::max(regular, status.restartcount());
    for (const auto& container : pod.spec().initcontainers())
        if (container.restartpolicy() == "Always")
            for (const auto& status : pod.status().initcontainerstatuses())
                if (status.name() == container.name())
                    sidecar = std::max(sidecar, status.restartcount());
    return {-regular, -sidecar};
}

auto progress_rank(const api::core::Pod& pod) {
    return std::tuple(!pod.spec().nodename().empty(), phase_rank(pod.status().phase()),
                      is_ready(pod));
}

auto job_order_of(const api::core::Pod& pod) {
    const auto* ready = pod_condition(pod, "Ready");
    const auto ready_since = is_ready(pod) && ready->has_lasttransitiontime()
                                 ? api::from_time(ready->lasttransitiontime())
                                 : WallTime::max();
    return std::tuple(progress_rank(pod), -ready_since.time_since_epoch(), restart_rank(pod),
                      -pod.metadata().creationtimestamp().seconds(),
                      std::string_view(pod.metadata().uid()));
}

// Less means: goes earlier.
auto order_of(const RankedPod& ranked, WallTime now) {
    const auto& pod = *ranked.pod;
    return std::tuple(progress_rank(pod), deletion_cost(pod), -ranked.neighbours,
                      ready_age(pod, now), restart_rank(pod),
                      magnitude(api::from_time(pod.metadata().creationtimestamp()), now),
                      std::string_view(pod.metadata().uid()));
}

}  // namespace

std::vector<api::Ptr<api::core::Pod>> pods_to_delete(std::vector<RankedPod> pods, std::size_t count,
                                                     WallTime now) {
    std::sort(pods.begin(), pods.end(), [now](const RankedPod& a, const RankedPod& b) {
        return order_of(a, now) < order_of(b, now);
    });
    std::vector<api::Ptr<api::core::Pod>> out;
    for (std::size_t i = 0; i < std::min(count, pods.size()); ++i)
        out.push_back(pods[i].pod);
    return out;
}

Pods job_pods_to_delete(Pods pods, std::size_t count) {
    std::sort(pods.begin(), pods.end(),
              [](const PodPtr& a, const PodPtr& b) { return job_order_of(*a) < job_order_of(*b); });
    pods.resize(std::min(count, pods.size()));
    return pods;
}

}  // namespace controllers
