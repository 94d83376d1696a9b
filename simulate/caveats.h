#pragma once
// Caveats: where a simulation differs from the real cluster. A note is only listed. A doubt marks
// an assumption that could change the outcome, so that the verdict is INCONCLUSIVE. Pure.

#include <boost/json/array.hpp>
#include <functional>
#include <map>
#include <set>
#include <string>

#include "base/result.h"

namespace simulate {

namespace json = boost::json;

enum class Doubt {
    kUnreadable,
    kNamespaces,
    kNodes,
    kVolumes,
    kPdbs,
    kTiming,
    kOwners,
    kOperators,
    kSchedulers,
    kUnhealthy,
    kDrift,
    kMetrics,
    kEtcd,
    kQuorum,
    kWebhooks,
    kAutoscaler,
    kCustomWorkloads,
    kCoverage,
    kRemoved,
};

// Whether it stands for something that was not judged. No baseline excuses such a doubt, and it
// counts even if its workload is not disturbed.
bool is_about_coverage(Doubt doubt);

// By the name that `assume` takes. InvalidArgument lists the names.
base::Result<Doubt> parse_doubt(const std::string& name);
const char* doubt_name(Doubt doubt);

// As the workload of a doubt: it counts if any node is added.
inline constexpr const char* kNewNodes = "new nodes";

class Caveats {
  public:
    // `name` is that of the object or file.
    void note(const std::string& why, std::string name);
    // It counts if `workload` is disturbed. Without one, it always counts.
    void doubt(Doubt doubt, std::string name, std::string workload = {});
    void merge(const Caveats& other);
    std::set<Doubt> doubts_about(const std::string& workload) const;

    // Whether a doubt affects the verdict.
    using Counts = std::function<bool(Doubt, const std::string& name, const std::string& workload)>;
    bool any(const Counts& counts) const;
    // The rows of the report's "leftOut", doubts first. Their "decisive" has the names that count.
    json::array report(const Counts& counts) const;

  private:
    std::map<std::string, std::set<std::string>> notes_;
    std::map<Doubt, std::set<std::pair<std::string, std::string>>> doubts_;  // name and workload
};

}  // namespace simulate
