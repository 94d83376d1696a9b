#pragma once
// RequestMetrics: counts and times the requests of one API loop in the process's metrics. Only what
// the resource table knows becomes a label, so a client cannot create series.

#include <chrono>
#include <map>
#include <string_view>
#include <tuple>

#include "api/scheme.h"
#include "base/metrics.h"

namespace apiserver {

struct RequestContext;

class RequestMetrics {
  public:
    // A watch is counted when it has started, and is not timed.
    void observe(const RequestContext& context, std::chrono::duration<double> latency);

  private:
    base::Counter& counter_of(const RequestContext& context);
    base::Histogram& sli_of(const RequestContext& context);

    // By resource, verb and status code.
    std::map<std::tuple<const api::ResourceInfo*, std::string_view, int>, base::Counter*> counters_;
    // By resource, verb, scope and subresource.
    std::map<std::tuple<const api::ResourceInfo*, std::string_view, std::string_view, std::string>,
             base::Histogram*>
        slis_;
};

}  // namespace apiserver
