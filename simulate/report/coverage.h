#pragma once
// Coverage: what the trials of a check can judge, and what they cannot, since it has no serving
// pod when they begin. The absence of a finding says nothing about the latter. Pure.

#include <map>
#include <string>
#include <vector>

#include "simulate/model/groups.h"
#include "simulate/model/scenario.h"
#include "simulate/report/health.h"

namespace simulate {

class Coverage {
  public:
    // Of the cluster as it is now, in the namespaces that `setup` judges. It keeps no reference.
    Coverage(const Mirror& mirror, const Health& health, const PodGroups& groups, const Dump& dump,
             const Scenario& setup);

    // A finding for each workload and Service that the baseline has judged, and that has no serving
    // pod now.
    const std::vector<Finding>& losses() const { return losses_; }
    // Doubts for the manifests that should have a serving pod, and for what only the baseline has.
    const Caveats& caveats() const { return caveats_; }
    // The fields "workloads", "services", "judged" and "notJudged" of the report's "coverage".
    json::object to_json() const;

  private:
    enum class Reason { kNeverServed, kNoPods, kNoPort, kScaledToZero, kCustom, kIgnored };
    static const char* text_of(Reason reason);

    void survey(const Mirror& mirror, const Health& health, const PodGroups& groups,
                const Dump& dump);
    void compare_with_baseline(const Dump& dump, const Scenario& setup);

    Judged judged_;
    std::map<std::string, Reason> gaps_;
    std::vector<Finding> losses_;
    Caveats caveats_;
};

}  // namespace simulate
