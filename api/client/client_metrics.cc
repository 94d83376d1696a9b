#include "api/client/client_metrics.h"

#include <algorithm>

namespace api {

void ClientMetrics::observe(std::string_view method, int status, std::chrono::nanoseconds latency) {
    auto series = std::ranges::find_if(
        series_, [&](const Series& one) { return one.status == status && one.method == method; });
    if (series == series_.end()) {
        const std::string name(method);
        auto& requests = registry_.counter(
            "rest_client_requests_total", "Number of requests sent to the API server.",
            {{"code", status == 0 ? "<error>" : std::to_string(status)},
             {"host", host_},
             {"method", name}});
        auto& duration = registry_.histogram("rest_client_request_duration_seconds",
                                             "Latency of requests to the API server in seconds. A "
                                             "watch counts until it has started.",
                                             {0.005, 0.025, 0.1, 0.25, 0.5, 1, 2, 4, 8, 15, 30, 60},
                                             {{"host", host_}, {"verb", name}});
        series = series_.insert(series, {status, name, &requests, &duration});
    }
    series->requests->add();
    series->duration->observe(latency);
}

}  // namespace api
