#include "controllers/network/load_balancer_plan.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <map>

#include "api/ip.h"

namespace controllers {
namespace {

using api::port_name;
using api::core::Service;
// The key of the Service that has each port.
using PortHolders = std::map<std::string, std::string>;
// The keys of the Services that have each port in their externalIPs.
using ExternalUsers = std::multimap<api::AddressPort, std::string>;

// "" if the Service can have all its ports.
std::string cluster_port_conflict(const Service& service, const PortHolders& holders,
                                  const LoadBalancerOptions& options) {
    for (const auto& port : service.spec().ports()) {
        const std::string name = port_name(port.protocol(), port.port());
        if ((port.protocol() == "TCP" && options.cluster_tcp_ports.contains(port.port())) ||
            (port.protocol() == "UDP" && options.cluster_udp_ports.contains(port.port())))
            return fmt::format("The cluster itself needs the port {}.", name);
        if (port.port() >= options.first_node_port && port.port() <= options.last_node_port)
            return fmt::format("The port {} is in the range of NodePorts.", name);
        if (const auto holder = holders.find(name);
            holder != holders.end() && holder->second != api::key_of(service))
            return fmt::format("The Service {} has the port {}.", holder->second, name);
    }
    return "";
}

bool suits_service(const std::string& address, const Service& service) {
    const auto ip = api::read_ip(address);
    const auto& spec = service.spec();
    return ip && std::ranges::count(spec.ipfamilies(), ip->address.v4 ? "IPv4" : "IPv6") > 0 &&
           (spec.loadbalancerip().empty() || spec.loadbalancerip() == address);
}

// A Service with no better Node keeps its addresses, and so its ports and DNS records.
void prefer_nodes(std::vector<const BalancingNode*>* nodes, const auto& is_better) {
    if (std::ranges::any_of(*nodes, is_better)) std::erase_if(*nodes, std::not_fn(is_better));
}

api::core::LoadBalancerStatus status_with(const std::vector<const BalancingNode*>& nodes,
                                          const Service& service) {
    api::core::LoadBalancerStatus out;
    std::map<bool, std::set<std::string>> by_family;
    for (const BalancingNode* node : nodes)
        for (const std::string& address : node->addresses) {
            auto& published = by_family[address.find(':') == address.npos];
            if (!suits_service(address, service) || published.size() == kMaxPublishedAddresses ||
                !published.insert(address).second)
                continue;
            auto* ingress = out.add_ingress();
            ingress->set_ip(address);
            ingress->set_ipmode("VIP");
            for (const auto& port : service.spec().ports()) {
                auto* entry = ingress->add_ports();
                entry->set_port(port.port());
                entry->set_protocol(port.protocol());
            }
        }
    return out;
}

std::vector<std::string> unpublished_addresses(const std::vector<const BalancingNode*>& nodes,
                                               const BalancerDecision& decision) {
    std::vector<std::string> out;
    for (const BalancingNode* node : nodes)
        for (const std::string& address : node->addresses)
            if (out.size() < kMaxReservedAddresses && suits_service(address, *decision.service) &&
                std::ranges::none_of(decision.status.ingress(),
                                     [&](const auto& one) { return one.ip() == address; }))
                out.push_back(address);
    return out;
}

// "" if nothing else had a port of the Service on the Node before the Service held it there.
std::string node_port_conflict(const Service& service, const std::set<api::AddressPort>& held,
                               const BalancingNode& node, const ExternalUsers& external) {
    for (const auto& port : service.spec().ports()) {
        const std::string name = port_name(port.protocol(), port.port());
        if (std::ranges::any_of(node.addresses, [&](const auto& ip) {
                return held.contains({ip, name});
            }))
            continue;
        if (node.used_ports.contains(name))
            return fmt::format("A program or a hostPort uses the port {} on the Node {}.", name,
                               node.name);
        for (const std::string& ip : node.addresses)
            for (auto [user, end] = external.equal_range({ip, name}); user != end; ++user)
                if (user->second != api::key_of(service))
                    return fmt::format("The Service {} has the port {} at its external IP {}.",
                                       user->second, name, ip);
    }
    return "";
}

BalancerDecision choose_addresses(const BalancedService& input,
                                  const std::vector<BalancingNode>& nodes,
                                  const ExternalUsers& external) {
    const Service& service = *input.service;
    const std::set<api::AddressPort> held = api::held_ports(service);
    std::vector<const BalancingNode*> usable;
    std::string conflict;  // of the first Node that has one
    for (const BalancingNode& node : nodes) {
        if (std::ranges::none_of(node.addresses,
                                 [&](const auto& ip) { return suits_service(ip, service); }))
            continue;
        const std::string problem = node_port_conflict(service, held, node, external);
        if (problem.empty()) usable.push_back(&node);
        if (conflict.empty()) conflict = problem;
    }
    if (usable.empty() && !conflict.empty()) return {input.service, {}, "PortConflict", conflict};
    if (usable.empty())
        return {input.service,
                {},
                "NoNode",
                service.spec().loadbalancerip().empty()
                    ? "No worker that coxctl has set up is available for this Service."
                    : "spec.loadBalancerIP is not the address of an available worker."};
    std::vector<const BalancingNode*> best = usable;
    prefer_nodes(&best, [](const BalancingNode* node) { return node->is_ready; });
    prefer_nodes(&best, [&](const BalancingNode* node) {
        return input.endpoint_nodes.contains(node->name);
    });
    BalancerDecision out{input.service, status_with(best, service), "Published", conflict};
    out.reserved = unpublished_addresses(usable, out);
    return out;
}

}  // namespace

std::vector<BalancerDecision> plan_load_balancers(std::vector<BalancedService> services,
                                                  std::vector<BalancingNode> nodes,
                                                  const LoadBalancerOptions& options) {
    std::ranges::sort(nodes, {}, &BalancingNode::name);
    std::ranges::sort(services, {}, [](const BalancedService& one) {
        return std::tuple(one.service->metadata().creationtimestamp().seconds(),
                          api::key_of(*one.service));
    });
    PortHolders holders;
    ExternalUsers external;
    for (const BalancedService& input : services) {
        for (const api::AddressPort& one : api::published_ports(*input.service))
            holders.emplace(one.port, api::key_of(*input.service));
        for (const api::AddressPort& one : api::external_ports(*input.service))
            external.emplace(one, api::key_of(*input.service));
    }
    std::vector<BalancerDecision> out;
    for (const BalancedService& input : services) {
        const Service& service = *input.service;
        if (!options.publishes || !api::wants_node_addresses(service)) {
            out.push_back({input.service, service.status().loadbalancer(), "", ""});
            if (api::has_node_addresses(service)) out.back().status.Clear();
            continue;
        }
        const std::string conflict = cluster_port_conflict(service, holders, options);
        out.push_back(conflict.empty()
                          ? choose_addresses(input, nodes, external)
                          : BalancerDecision{input.service, {}, "PortConflict", conflict});
        if (out.back().status.ingress().empty()) continue;
        for (const auto& port : service.spec().ports())
            holders[port_name(port.protocol(), port.port())] = api::key_of(service);
    }
    return out;
}

}  // namespace controllers
