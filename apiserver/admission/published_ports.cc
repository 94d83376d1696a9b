// A port that a LoadBalancer Service holds stays with it. kube-proxy and portmap would serve a
// newcomer at once, whatever a controller decides afterwards, so the newcomer is rejected here.

#include "api/published_ports.h"

#include <fmt/format.h>

#include "api/worker_names.h"
#include "apiserver/admission/admission.h"
#include "apiserver/admission/plugin.h"
#include "apiserver/admission/service_index.h"

namespace apiserver {

namespace core = api::core;

namespace {

// The Services, other than the subject, that have this port at a Node's or an external address.
std::vector<api::Ptr<core::Service>> rivals_for(const Admitting& write, const std::string& port) {
    std::vector<api::Ptr<core::Service>> out;
    for (const auto& [key, cached] : write.registry.admission().services().exposing(port))
        if (auto service = api::as<core::Service>(cached->object());
            service->metadata().uid() != api::meta_of(write.subject()).uid())
            out.push_back(std::move(service));
    return out;
}

base::Error refuse_taken(const Admitting& write, const api::AddressPort& taken) {
    return write.refuse(
        fmt::format("another Service has the port {} at {}", taken.port, taken.address));
}

base::Status check_not_held(const Admitting& write, const api::AddressPort& wanted) {
    for (const auto& service : rivals_for(write, wanted.port))
        if (api::held_ports(*service).contains(wanted)) return refuse_taken(write, wanted);
    return {};
}

std::set<std::string> ports_used_on(const Admitting& write, const core::Node& node) {
    std::set<std::string> out = api::listening_ports(node);
    write.caches()
        .of(api::resource_of<core::Pod>())
        .for_each_on_node(node.metadata().name(), "/", [&](const CachedPtr& pod) {
            out.merge(api::host_ports(api::as<core::Pod>(*pod->object())));
            return true;
        });
    return out;
}

// The controller could only withdraw the addresses, and with them the ports that the Service has.
base::Status check_free_on_nodes(const Admitting& write, std::set<std::string> addresses,
                                 const std::set<std::string>& ports) {
    for (const auto& [key, cached] : write.caches().of(api::resource_of<core::Node>()).objects()) {
        if (addresses.empty()) break;
        if (!cached->label(api::kWorkerLabel)) continue;
        const auto node = api::as<core::Node>(cached->object());
        std::size_t published = 0;
        for (const std::string& address : api::node_addresses(*node))
            published += addresses.erase(address);
        if (published == 0) continue;
        for (const std::string& port : ports_used_on(write, *node))
            if (ports.contains(port))
                return write.refuse(
                    fmt::format("a program or a hostPort uses the port {} on the Node {}", port,
                                node->metadata().name()));
    }
    return {};
}

base::Status check_added_ports(const Admitting& write, const core::Service& old) {
    const auto& service = *write.object_as<core::Service>();
    if (!api::wants_node_addresses(service) || !api::has_node_addresses(old)) return {};
    std::set<std::string> addresses, added;
    for (const auto& ingress : old.status().loadbalancer().ingress())
        addresses.insert(ingress.ip());
    for (const auto& port : service.spec().ports())
        added.insert(api::port_name(port.protocol(), port.port()));
    for (const auto& port : old.spec().ports())
        added.erase(api::port_name(port.protocol(), port.port()));
    for (const std::string& port : added)
        for (const auto& rival : rivals_for(write, port)) {
            for (const api::AddressPort& held : api::published_ports(*rival))
                if (held.port == port) return refuse_taken(write, held);
            for (const api::AddressPort& held : api::external_ports(*rival))
                if (held.port == port && addresses.contains(held.address))
                    return refuse_taken(write, held);
        }
    return added.empty() ? base::Status() : check_free_on_nodes(write, addresses, added);
}

}  // namespace

base::Status check_service_ports_are_free(const Admitting& write) {
    const auto* old = write.old_as<core::Service>();
    const auto had = old != nullptr ? api::external_ports(*old) : std::set<api::AddressPort>();
    for (const api::AddressPort& wanted : api::external_ports(*write.object_as<core::Service>()))
        if (!had.contains(wanted)) TRY_VOID(check_not_held(write, wanted));
    return old != nullptr ? check_added_ports(write, *old) : base::Status();
}

base::Status check_host_ports_are_free(const Admitting& write) {
    const auto& pod = *write.object_as<core::Pod>();
    const std::set<std::string> ports = api::host_ports(pod);
    if (ports.empty()) return {};
    const api::ResourceInfo& nodes = api::resource_of<core::Node>();
    const CachedPtr node =
        write.caches().of(nodes).find(nodes.storage_key("", pod.spec().nodename()));
    if (node == nullptr) return {};
    for (const std::string& address : api::node_addresses(api::as<core::Node>(*node->object())))
        for (const std::string& port : ports)
            TRY_VOID(check_not_held(write, {address, port}));
    return {};
}

}  // namespace apiserver
