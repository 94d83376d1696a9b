#pragma once
// The facts that `coxctl doctor` gets through the Kubernetes API. Each function blocks until the
// deadline at most. Any thread.

#include "hosts/lifecycle/agent/node_call.h"
#include "hosts/lifecycle/host_api.h"

namespace tools {

using Fact = base::Result<boost::json::value>;

struct ApiProber {
    ApiEndpoint server;  // one that is ready
    base::SteadyTime deadline;

    base::Millis time_left() const;

    // {acted}: whether the controllers update a new ReplicaSet without replicas.
    Fact controllers_canary() const;
    // {acted}: whether the scheduler reports on a new pod that fits no node.
    Fact scheduler_canary() const;
    // The names of the Nodes, by kubelet version.
    Fact kubelets() const;
    // The reasons of the unavailable APIServices, by name.
    Fact api_services() const;
    // {servers: [ServerProbe], hooks: [{name, object, required, servers: [INDEX], service}]}
    Fact webhooks() const;
    // {url, unused: [NAME]}: uses `kubeconfig`, and finds the `nodes` that its server never
    // reaches.
    Fact endpoint(const std::string& kubeconfig, std::vector<ClusterNode> nodes) const;

    Fact call(const std::string& method, const std::string& path,
              const boost::json::value& body = nullptr) const;
};

}  // namespace tools
