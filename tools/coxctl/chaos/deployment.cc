#include "tools/coxctl/chaos/deployment.h"

#include <boost/json.hpp>

#include "hosts/system/http_call.h"
#include "hosts/system/retry.h"

namespace tools::chaos {
namespace {

constexpr std::string_view kDeployment = "/apis/apps/v1/namespaces/default/deployments/web";

std::string image_of(Rollout rollout) {
    return fmt::format("web:{}", rollout.number);
}

// A GET, or with a body a server-side apply.
base::Result<boost::json::value> call_api(const Cluster& cluster, std::string_view path,
                                          const std::string& body = {}) {
    TRY(const net::Response response,
        http_call(cluster.api_url() + std::string(path), cluster.admin_tls(), base::Millis(5000),
                  body, body.empty() ? "GET" : "APPLY"));
    boost::system::error_code ec;
    boost::json::value object = boost::json::parse(response.text(), ec);
    if (ec || response.status / 100 != 2)
        return base::unavailable(fmt::format("{}: {}", path, response.text()));
    return object;
}

// Null if the field is not set.
boost::json::value field_at(const boost::json::value& object, std::string_view pointer) {
    boost::system::error_code ec;
    const boost::json::value* found = object.find_pointer(pointer, ec);
    return found != nullptr ? *found : boost::json::value();
}

base::Status expect_field(const boost::json::value& object, std::string_view pointer,
                          const boost::json::value& expected) {
    const boost::json::value found = field_at(object, pointer);
    if (found == expected) return {};
    return base::unavailable(fmt::format("{} of {} is {}, but should be {}", pointer,
                                         serialize(field_at(object, "/metadata/name")),
                                         serialize(found), serialize(expected)));
}

}  // namespace

base::Status start_rollout(const Cluster& cluster, Rollout rollout) {
    const std::string manifest = fmt::format(R"(
apiVersion: apps/v1
kind: Deployment
metadata: {{name: web}}
spec:
  replicas: {}
  selector: {{matchLabels: {{app: web}}}}
  template:
    metadata: {{labels: {{app: web}}}}
    spec:
      containers: [{{name: web, image: "{}"}}]
)",
                                             rollout.replicas, image_of(rollout));
    const std::string path = fmt::format("{}?fieldManager=chaos", kDeployment);
    TRY_VOID(retry_for(base::Millis(15'000), [&] { return call_api(cluster, path, manifest); }));
    return {};
}

base::Status check_converged(const Cluster& cluster, Rollout rollout) {
    TRY(const auto deployment, call_api(cluster, kDeployment));
    TRY_VOID(expect_field(deployment, "/status/observedGeneration",
                          field_at(deployment, "/metadata/generation")));
    for (const char* count :
         {"/status/updatedReplicas", "/status/replicas", "/status/availableReplicas"})
        TRY_VOID(expect_field(deployment, count, rollout.replicas));
    TRY(const auto list, call_api(cluster, "/api/v1/namespaces/default/pods"));
    const boost::json::value pods = field_at(list, "/items");
    const auto count = pods.is_array() ? std::ssize(pods.get_array()) : 0;
    if (count != rollout.replicas)
        return base::unavailable(
            fmt::format("there are {} pods for {} replicas", count, rollout.replicas));
    for (const boost::json::value& pod : pods.as_array()) {
        TRY_VOID(expect_field(pod, "/spec/containers/0/image", image_of(rollout).c_str()));
        TRY_VOID(expect_field(pod, "/status/phase", "Running"));
    }
    return {};
}

}  // namespace tools::chaos
