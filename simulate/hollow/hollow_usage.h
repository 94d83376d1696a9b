#pragma once
// What hollow pods seem to use, as a kubelet tells it: /metrics/resource for metrics-server, and
// /stats/summary. A container uses half of the CPU and memory that it requests, or what the pod's
// annotations say. Pure.

#include <chrono>
#include <map>
#include <string>
#include <vector>

#include "api/object.h"
#include "api/proto/core_v1_pod.pb.h"

namespace tools {

// Of each container: "250m", "64Mi".
inline constexpr const char* kUsedCpu = "hollow/cpu";
inline constexpr const char* kUsedMemory = "hollow/memory";

struct ContainerUsage {
    std::string namespace_name;
    std::string pod;
    std::string container;
    double cores = 0;
    double cpu_seconds = 0;  // since it began
    double memory_bytes = 0;
    std::chrono::system_clock::time_point started;
};

struct NodeUsage {
    ContainerUsage whole;  // with the node's own daemons
    std::vector<ContainerUsage> containers;
};

// Of one node.
class UsageMeter {
  public:
    using Time = std::chrono::system_clock::time_point;

    // Of the containers that run in these pods. What they use may change: the seconds of before
    // stay. Those of pods that are not among them are forgotten.
    NodeUsage read(const std::vector<api::Ptr<api::core::Pod>>& pods, Time now);

  private:
    struct Count {
        double seconds = 0;
        Time at;
    };
    static void count(double cores, Time now, Count* count);

    std::map<std::string, Count> counts_;  // by the container's id
    Count whole_;
    Time began_;
};

std::string resource_metrics(const NodeUsage& used, std::chrono::system_clock::time_point now);
std::string stats_summary(const std::string& node, const NodeUsage& used,
                          std::chrono::system_clock::time_point now);

}  // namespace tools
