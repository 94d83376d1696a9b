#pragma once
// What --disabled-metrics, --allow-metric-labels and its manifest mean.

#include "base/metric_filter.h"
#include "hosts/settings/config.h"

namespace tools {

// It reads the manifest. InvalidArgument names the flag.
base::Result<base::MetricFilter> metric_filter(const Config& config);

}  // namespace tools
