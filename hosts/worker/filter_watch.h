#pragma once
// FilterWatch: keeps the tables of filter_rules.h up to date. It watches NetworkPolicies and
// LoadBalancer Services on a thread of its own, because a new pod or port must not wait for the
// service's next pass. The gate exists unless the cluster last had no policy. The tables
// outlast the watch, so a restart opens nothing. Blocking; main thread.

#include <memory>
#include <optional>

#include "hosts/worker/programs.h"

namespace tools {

class FilterWatch {
  public:
    static std::unique_ptr<FilterWatch> start();
    virtual ~FilterWatch() = default;

    // Follows the view's settings, and restores a table that a firewall reload has removed. It must
    // have succeeded before the kubelet starts.
    virtual base::Status keep(const WorkerView& view) = 0;
    // Whether there are policies to enforce. nullopt until the API has responded.
    virtual std::optional<bool> has_policies() = 0;
    // Whether the rules for the existing Services are in place, so that kube-proxy may serve them.
    virtual bool guards_services() = 0;
};

}  // namespace tools
