#include "tools/coxctl/chaos/deployment.h"

#include <boost/json.hpp>

#include "api/codec/yaml.h"
#include "base/counted.h"
#include "hosts/system/retry.h"

namespace tools::chaos {
namespace {

constexpr base::Millis kApiTimeout{5000};
constexpr const char* kDeployment = "/apis/apps/v1/namespaces/default/deployments/web";

std::string image_of(Rollout rollout) {
    return fmt::format("web:{}", rollout.number);
}

base::Status expect_field(const boost::json::value& object, std::string_view pointer,
                          const boost::json::value& expected) {
    const boost::json::value& found = value_at(object, pointer);
    if (found == expected) return {};
    return base::unavailable(fmt::format("{} of {} is {}, but should be {}", pointer,
                                         serialize(value_at(object, "/metadata/name")),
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
    const ApiEndpoint server = cluster.api(nullptr, kApiTimeout);
    TRY(const boost::json::value object, api::parse_yaml(manifest));
    const std::string path = fmt::format("{}?fieldManager=chaos", kDeployment);
    TRY_VOID(retry_for(base::Millis(15'000), [&] { return server.call("APPLY", path, object); }));
    return {};
}

base::Status check_converged(const Cluster& cluster, Rollout rollout) {
    const ApiEndpoint server = cluster.api(nullptr, kApiTimeout);
    TRY(const auto deployment, server.call("GET", kDeployment));
    TRY_VOID(expect_field(deployment, "/status/observedGeneration",
                          value_at(deployment, "/metadata/generation")));
    for (const char* count :
         {"/status/updatedReplicas", "/status/replicas", "/status/availableReplicas"})
        TRY_VOID(expect_field(deployment, count, rollout.replicas));
    TRY(const auto list, server.call("GET", "/api/v1/namespaces/default/pods"));
    const boost::json::array pods = array_at(list, "/items");
    const auto count = std::ssize(pods);
    if (count != rollout.replicas)
        return base::unavailable(fmt::format("found {} for {}", base::counted(count, "pod"),
                                             base::counted(rollout.replicas, "replica")));
    for (const boost::json::value& pod : pods) {
        TRY_VOID(expect_field(pod, "/spec/containers/0/image", image_of(rollout).c_str()));
        TRY_VOID(expect_field(pod, "/status/phase", "Running"));
    }
    return {};
}

}  // namespace tools::chaos
