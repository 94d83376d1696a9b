#pragma once
// MetricsApi: what pods use and other metrics, as the API servers of the groups metrics.k8s.io,
// custom.metrics.k8s.io and external.metrics.k8s.io tell it. Errors are in upstream's words: they
// are what users of an autoscaler see. Used on the client's loop.

#include <boost/json/value.hpp>
#include <memory>
#include <string>

#include "api/client/client.h"
#include "controllers/workloads/autoscaler_usage.h"

namespace controllers {

// Pure: the samples of a list of PodMetrics, of all containers or of one. Pods that lack one are
// left out.
base::Result<Samples> read_pod_metrics(const boost::json::value& list, const std::string& resource,
                                       const std::string& container);
// Of a MetricValueList, by the name of what was measured; v1beta1 and v1beta2.
base::Result<Samples> read_metric_values(const boost::json::value& list);
// The sum of an ExternalMetricValueList; NotFound when it is empty.
base::Result<std::int64_t> read_external_values(const boost::json::value& list);

class MetricsApi {
  public:
    explicit MetricsApi(std::shared_ptr<api::Client> client) : client_(std::move(client)) {}

    // Selectors are texts, "" for everything.
    base::Task<Samples> resource(std::string namespace_name, std::string selector,
                                 std::string resource, std::string container);
    base::Task<Samples> of_pods(std::string namespace_name, std::string selector,
                                std::string metric, std::string metric_selector);
    // `resource`: "ingresses.networking.k8s.io"; "namespaces" for the namespace itself.
    base::Task<std::int64_t> of_object(std::string namespace_name, std::string resource,
                                       std::string name, std::string metric,
                                       std::string metric_selector);
    base::Task<std::int64_t> external(std::string namespace_name, std::string metric,
                                      std::string metric_selector);

  private:
    // Where the group custom.metrics.k8s.io is served: there are two versions of it.
    base::Task<std::string> custom_root();
    // `what`: "pods.metrics.k8s.io", for the error.
    base::Task<boost::json::value> get(std::string path, std::string what);

    std::shared_ptr<api::Client> client_;
    std::string custom_version_;
};

}  // namespace controllers
