#pragma once
// Which Node addresses each LoadBalancer Service gets. kube-proxy serves a Service's ports at the
// addresses in its status, ahead of any program on that host. So a port belongs to one Service in
// the whole cluster, and a Node that has used the port first is left out. Pure.

#include <set>
#include <string>
#include <vector>

#include "api/object.h"
#include "api/published_ports.h"
#include "controllers/network/load_balancer_options.h"

namespace controllers {

// Of one IP family, in one Service's status.
inline constexpr std::size_t kMaxPublishedAddresses = 16;
// In one Service's status. They fit into the message of a condition.
inline constexpr std::size_t kMaxReservedAddresses = 500;

struct BalancingNode {
    std::string name;
    std::vector<std::string> addresses;
    bool is_ready = false;
    std::set<std::string> used_ports;  // as api::port_name() writes them

    bool operator==(const BalancingNode&) const = default;
};

struct BalancedService {
    api::Ptr<api::core::Service> service;
    std::set<std::string> endpoint_nodes;  // those with a ready pod, for the traffic policy Local
};

struct BalancerDecision {
    api::Ptr<api::core::Service> service;
    api::core::LoadBalancerStatus status;
    std::string reason;  // of the condition; "": the Service is not ours, and must not have one
    std::string message;
    std::vector<std::string> reserved;  // addresses that it could use, but that are not in `status`
};

// One decision for each Service, which includes those that only have externalIPs. The Service that
// has a port in its status keeps it, whoever else wants it, and otherwise the oldest gets it.
// Addresses that another controller has written stay.
std::vector<BalancerDecision> plan_load_balancers(std::vector<BalancedService> services,
                                                  std::vector<BalancingNode> nodes,
                                                  const LoadBalancerOptions& options);

}  // namespace controllers
