#pragma once
// The facts that `coxctl doctor` gets through the Kubernetes API. Each function blocks until the
// deadline at most. Any thread.

#include "hosts/doctor/facts.h"
#include "hosts/node/host_api.h"

namespace tools {

struct ApiProber {
    ApiEndpoint server;  // one that is ready
    base::SteadyTime deadline;

    base::Millis time_left() const;

    // Whether the controllers update a new ReplicaSet without replicas.
    base::Result<Canary> controllers_canary() const;
    // Whether the scheduler reports on a new pod that fits no node.
    base::Result<Canary> scheduler_canary() const;
    base::Result<Kubelets> kubelets() const;
    // Why the API server cannot reach each kubelet, or "". It omits those for which no time is
    // left.
    TextByName kubelet_errors(const std::vector<std::string>& nodes) const;
    // Those of the last five minutes, and those of sandboxes that still fail. At most 20.
    base::Result<std::vector<NodeEvent>> node_events(const Kubelets& kubelets) const;
    // By the name that kubectl takes, such as deployments/coredns. "" means missing.
    base::Result<TextByName> addon_faults(const Kubelets& kubelets) const;
    base::Result<TextByName> api_services() const;
    base::Result<Webhooks> webhooks() const;
    // Uses `kubeconfig`, and finds the `nodes` that its server never reaches. Unauthenticated if
    // the file itself is at fault.
    base::Result<EndpointUse> endpoint(const std::string& kubeconfig,
                                       std::vector<ClusterNode> nodes) const;

    base::Result<boost::json::value> call(const std::string& method, const std::string& path,
                                          const boost::json::value& body = nullptr) const;
};

}  // namespace tools
