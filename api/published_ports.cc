#include "api/published_ports.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <sstream>

#include "api/conditions.h"
#include "api/object.h"
#include "api/worker_names.h"

namespace api {
namespace {

std::set<std::string> distinct_words(std::string_view text) {
    std::istringstream words{std::string(text)};
    return {std::istream_iterator<std::string>(words), std::istream_iterator<std::string>()};
}

}  // namespace

std::string port_name(std::string_view protocol, int port) {
    return fmt::format("{}/{}", protocol, port);
}

// The controller's entries always list their ports.
bool has_node_addresses(const core::Service& service) {
    return is_condition_true(service.status().conditions(), kNodeAddressesCondition) &&
           std::ranges::all_of(service.status().loadbalancer().ingress(),
                               [](const auto& one) { return one.ports_size() > 0; });
}

bool wants_node_addresses(const core::Service& service) {
    return service.spec().type() == "LoadBalancer" && !service.spec().has_loadbalancerclass() &&
           (service.status().loadbalancer().ingress().empty() || has_node_addresses(service));
}

std::set<AddressPort> published_ports(const core::Service& service) {
    if (!wants_node_addresses(service)) return {};
    std::set<std::string> wanted;
    for (const auto& port : service.spec().ports())
        wanted.insert(port_name(port.protocol(), port.port()));
    std::set<AddressPort> out;
    for (const auto& ingress : service.status().loadbalancer().ingress())
        for (const auto& port : ingress.ports())
            if (std::string name = port_name(port.protocol(), port.port()); wanted.contains(name))
                out.insert({ingress.ip(), std::move(name)});
    return out;
}

std::set<AddressPort> held_ports(const core::Service& service) {
    std::set<AddressPort> out = published_ports(service);
    std::set<std::string> ports;
    for (const AddressPort& published : out)
        ports.insert(published.port);
    for (const auto& condition : service.status().conditions())
        if (condition.type() == kReservedAddressesCondition)
            for (const std::string& address : distinct_words(condition.message()))
                for (const std::string& port : ports)
                    out.insert({address, port});
    return out;
}

std::set<AddressPort> external_ports(const core::Service& service) {
    std::set<AddressPort> out;
    for (const std::string& address : service.spec().externalips())
        for (const auto& port : service.spec().ports())
            out.insert({address, port_name(port.protocol(), port.port())});
    return out;
}

std::set<std::string> host_ports(const core::Pod& pod) {
    if (pod.spec().nodename().empty() || pod.status().phase() == "Succeeded" ||
        pod.status().phase() == "Failed")
        return {};
    std::set<std::string> out;
    for (const auto* containers : {&pod.spec().containers(), &pod.spec().initcontainers()})
        for (const auto& container : *containers)
            for (const auto& port : container.ports())
                if (port.hostport() != 0) out.insert(port_name(port.protocol(), port.hostport()));
    return out;
}

std::set<std::string> listening_ports(const core::Node& node) {
    return distinct_words(annotation(node, kHostPorts));
}

std::vector<std::string> node_addresses(const core::Node& node) {
    std::vector<std::string> out;
    for (const auto& address : node.status().addresses())
        if (address.type() == "InternalIP" || address.type() == "ExternalIP")
            out.push_back(address.address());
    return out;
}

}  // namespace api
