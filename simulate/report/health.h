#pragma once
// Health: when each workload really serves. A pod serves while it is ready, is not terminating, and
// its node is up. So an outage counts from the failure, not from when the control plane notices.

#include <optional>
#include <set>

#include "base/loop.h"
#include "simulate/model/dump.h"
#include "simulate/model/mirror.h"

namespace simulate {

class Health {
  public:
    enum class State { kAbsent, kHealthy, kDegraded, kDown };
    struct Workload {
        int ready() const { return static_cast<int>(serving.size()); }
        // These two do not count what it has lacked since the dump.
        // Replicas that have no pod, or only one that is terminating or on a failed node.
        int missing() const;
        bool is_short() const { return ready() < desired - unready_in_dump; }

        int desired = 0;
        std::set<std::string> active;  // the keys of its pods
        std::set<std::string> serving;
        std::set<std::string> on_failed_nodes;
        bool has_owner = false;   // otherwise, it wants as many pods as it has had
        bool was_broken = false;  // no pod of it was ready in the dump, or has been since
        bool is_new = false;      // a step has created it, and it has not served yet
        int ready_at_start = 0;
        int missing_in_dump = 0;
        int unready_in_dump = 0;
        int evicted = 0;  // serving pods, by drains
        int fewest_ready = 0;
        bool went_down = false;
        std::vector<std::pair<double, State>> spans;  // from when, in seconds
    };
    // Called when a workload loses its last serving pod.
    using OnDown = std::function<void(const Workload& workload, const Pod& last)>;

    // `mirror` has no pods yet. Both outlive it.
    Health(Mirror& mirror, const Dump& dump);

    // Time zero is now.
    void start(OnDown on_down);
    const std::map<std::string, Workload>& workloads() const { return workloads_; }
    // The workloads, Jobs and DaemonSets whose pods have changed or failed since then.
    const std::set<std::string>& disturbed() const { return disturbed_; }
    // When a pod of a workload last changed.
    base::SteadyTime last_change() const { return last_change_; }
    bool is_rolling(const std::string& id) const { return rolling_.contains(id); }
    double seconds_in(State state, const Workload& workload) const;
    // Adds "health" and "rollouts" to the report of a run, and their metrics to its summary.
    void report(json::object* run);

  private:
    double now() const;
    template <class Owner>
    void on_owner(const Owner& owner, bool exists);
    template <class Owner>
    void follow_rollouts();
    void on_pod(const Pod& pod, bool exists);
    void update(const std::string& id, Workload* workload, const Pod* changed);

    Mirror& mirror_;
    const Dump& dump_;
    OnDown on_down_;
    std::optional<base::SteadyTime> zero_;
    base::SteadyTime last_change_;
    std::map<std::string, Workload> workloads_;
    std::set<std::string> disturbed_;
    std::set<std::string> up_nodes_;
    int serving_ = 0;
    int serving_at_start_ = 0;
    int fewest_serving_ = 0;
    json::array rollouts_;
    std::map<std::string, std::size_t> rolling_;  // the index in rollouts_, by workload
};

}  // namespace simulate
