#pragma once
// The controllers' settings that come straight from flags. The defaults are upstream's.

#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/loop.h"
#include "base/result.h"

namespace controllers {

struct NodeEvictionSettings {
    double rate = 0.1;             // nodes per second and zone; 0 stops eviction
    double secondary_rate = 0.01;  // in a large, unhealthy zone
    std::size_t large_zone_nodes = 50;
    double unhealthy_zone_fraction = 0.55;
    base::Millis startup_grace{60'000};   // of a node that has never reported its status
    bool honors_standing_leases = false;  // api/standing_lease.h
};

// As kube-controller-manager's flags --horizontal-pod-autoscaler-….
struct AutoscalerOptions {
    base::Millis sync_period{15 * 1000};
    double tolerance = 0.1;
    std::chrono::seconds downscale_stabilization{300};
    std::chrono::seconds cpu_initialization_period{300};
    std::chrono::seconds initial_readiness_delay{30};
};

inline constexpr std::chrono::seconds kDefaultNodeGrace{50};
inline constexpr int kDefaultMaskV4 = 24, kDefaultMaskV6 = 64;  // of a node's pod CIDRs
inline constexpr base::Millis kDefaultSigningDuration = std::chrono::hours(24 * 365);

struct Settings {
    NodeEvictionSettings eviction;
    int terminated_pod_threshold = 12500;  // 0 or less: no limit
    base::Millis signing_duration = kDefaultSigningDuration;
    bool disable_force_detach = false;
};

// Rows of all(), and parts of the rows that do the work of several upstream controllers.
using DisabledControllers = std::set<std::string_view>;

// What the items of --controllers leave out. The first item that names a controller decides;
// otherwise "*" enables it if it is on by default upstream. InvalidArgument names a bad item. Pure.
base::Result<DisabledControllers> disabled_controllers(const std::vector<std::string>& items);

}  // namespace controllers
