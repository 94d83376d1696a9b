#pragma once
// MetricFilter: the operator's limits on the metrics of every Registry in this process.

#include <map>
#include <set>
#include <string>
#include <utility>

namespace base {

struct MetricFilter {
    std::set<std::string> disabled;  // metrics that are not rendered
    // By metric and label. Every other value of that label becomes "unexpected".
    std::map<std::pair<std::string, std::string>, std::set<std::string>> allowed_values;
};

// Call it before other threads run. Existing series keep their labels.
void set_metric_filter(MetricFilter filter);

}  // namespace base
