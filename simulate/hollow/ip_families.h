#pragma once
// The addresses of hollow nodes and their pods in IPv6 and dual-stack clusters. Each IPv6 address
// is the IPv4 address within fd00:10::/96. Pure.

#include <string>

#include "api/proto/core_v1_node.pb.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/proto/networking_v1.pb.h"
#include "api/v1.h"

namespace tools {

class IpFamilies {
  public:
    IpFamilies() = default;  // IPv4 only
    explicit IpFamilies(const api::networking::ServiceCIDR& services);

    // `ip`, which may be of either family, in the primary one.
    std::string primary(const std::string& ip) const;
    // In a dual-stack cluster, adds the other family to the single podIPs and hostIPs entries.
    void add_secondary(api::core::PodStatus* status) const;
    // Adds the IPv6 form of `ip` as an InternalIP, if the cluster has that family.
    void add_ipv6(const std::string& ip, api::core::Node* node) const;

  private:
    bool is_primary_v4_ = true;
    bool is_dual_stack_ = false;
};

}  // namespace tools
