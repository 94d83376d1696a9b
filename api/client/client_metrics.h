#pragma once
// ClientMetrics: upstream's rest_client_* series of one API client, which owns it. They are in the
// base::component_metrics() of the constructing thread. Used on the client's loop; it cannot fail.

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/metrics.h"

namespace api {

class ClientMetrics {
  public:
    explicit ClientMetrics(std::string host)
        : registry_(base::component_metrics()), host_(std::move(host)) {}

    // `method` is an HTTP method. `status` is 0 if no response arrived.
    void observe(std::string_view method, int status, std::chrono::nanoseconds latency);

  private:
    struct Series {
        int status;
        std::string method;
        base::Counter* requests;
        base::Histogram* duration;
    };

    base::Registry& registry_;
    std::string host_;
    std::vector<Series> series_;  // a handful
};

}  // namespace api
