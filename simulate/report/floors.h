#pragma once
// Floors: when each group of pods has fewer serving pods than it needs. A floor falls when its
// workloads are scaled down, and is at most what the group had at time zero.

#include <list>

#include "simulate/model/groups.h"
#include "simulate/report/health.h"

namespace simulate {

class Floors {
  public:
    struct Record {
        bool recovers() const { return !below_since; }
        double seconds_below() const;

        const PodGroup* group = nullptr;
        std::set<std::string> serving;  // keys of pods
        int serving_at_start = 0;
        int desired_at_start = 0;
        int fewest = 0;
        std::set<std::string> losers;  // workloads that have lost a pod since it was last whole
        std::set<std::string> blamed;  // those that were losers while it was below its floor
        Cause cause = Cause::kOther;
        std::optional<base::SteadyTime> below_since;
        std::chrono::nanoseconds time_below{0};  // before that
    };
    using Records = std::vector<Record*>;

    // Time zero is now. The arguments outlive it.
    Floors(Mirror& mirror, const Health& health, const std::vector<PodGroup>& groups);

    const std::map<std::string, Records>& by_workload() const { return by_workload_; }
    const Records& of(const std::string& workload) const;

  private:
    int desired(const PodGroup& group) const;
    void on_pod(const Pod& pod, bool exists);

    const Mirror& mirror_;
    const Health& health_;
    std::list<Record> records_;
    std::map<std::string, Records> by_workload_;
};

// Why too few are left of `pods`, which should be `desired`, now that `last` has stopped serving.
Cause cause_of_loss(const Pod& last, const std::vector<PodPtr>& pods, int desired,
                    const Mirror& mirror);

}  // namespace simulate
