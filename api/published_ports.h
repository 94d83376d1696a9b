#pragma once
// The ports that LoadBalancer Services hold at the addresses of coxctl's workers. The controller
// records them in each Service's status, admission keeps newcomers off them, and workers filter
// them. Pure.

#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "api/proto/core_v1_node.pb.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/proto/core_v1_service.pb.h"
#include "api/v1.h"

namespace api {

// The condition of each Service that the controller has taken on. If it is False, it says why.
inline constexpr const char* kNodeAddressesCondition = "coxswain/NodeAddresses";
// Its message lists, separated by spaces, the addresses that the Service may move to. It is absent
// if there are none.
inline constexpr const char* kReservedAddressesCondition = "coxswain/ReservedAddresses";

struct AddressPort {
    std::string address;
    std::string port;  // as port_name() writes it

    auto operator<=>(const AddressPort&) const = default;
};

// Such as "TCP/80".
std::string port_name(std::string_view protocol, int port);

// Whether the addresses in its status are the controller's.
bool has_node_addresses(const core::Service& service);
// Whether the controller is responsible for it: it has no class, and no other controller's address.
bool wants_node_addresses(const core::Service& service);
// What the controller has given it, as far as it still has those ports.
std::set<AddressPort> published_ports(const core::Service& service);
// Those, and the same ports at its reserved addresses. No newcomer gets any of them.
std::set<AddressPort> held_ports(const core::Service& service);
// Each of its ports at each of its externalIPs.
std::set<AddressPort> external_ports(const core::Service& service);

// The hostPorts of a pod that is on a Node, and has not ended.
std::set<std::string> host_ports(const core::Pod& pod);
// The ports on which programs listen, as its worker has reported them.
std::set<std::string> listening_ports(const core::Node& node);
// Its InternalIPs and ExternalIPs.
std::vector<std::string> node_addresses(const core::Node& node);

}  // namespace api
