// The pure half of the endpoints' controllers: from a Service and pods to what is written.

#include <algorithm>
#include <map>
#include <optional>
#include <unordered_map>

#include "api/ip.h"
#include "api/util.h"
#include "controllers/network/endpoints.h"
#include "controllers/network/topology_hints.h"
#include "controllers/pod_util.h"

namespace controllers {
namespace {

using api::core::Pod;
using api::core::Service;
using api::core::ServicePort;
using api::discovery::Endpoint;
using api::discovery::EndpointSlice;

// By name and protocol.
using NamedPorts = std::map<std::pair<std::string_view, std::string_view>, int>;

std::string_view protocol_of(const auto& port) {
    return port.protocol().empty() ? std::string_view("TCP") : port.protocol();
}

NamedPorts named_ports(const Pod& pod) {
    NamedPorts out;
    const auto add = [&](const api::core::Container& container) {
        for (const auto& port : container.ports())
            out.try_emplace({port.name(), protocol_of(port)}, port.containerport());
    };
    std::ranges::for_each(pod.spec().containers(), add);
    for (const auto& container : pod.spec().initcontainers())
        if (container.restartpolicy() == "Always") add(container);
    return out;
}

// The number of a Service's target port on this pod; 0 when the pod has no port of that name.
// `named` is filled in when it is first needed.
int target_port(const ServicePort& port, const Pod& pod, std::optional<NamedPorts>* named) {
    const auto& target = port.targetport();
    if (target.type() == 0) return target.intval() != 0 ? target.intval() : port.port();
    if (!*named) *named = named_ports(pod);
    const auto found = (*named)->find({target.strval(), protocol_of(port)});
    return found == (*named)->end() ? 0 : found->second;
}

// Pods may report legacy spellings, which the API rejects in endpoints.
std::string canonical_ip(const std::string& text) {
    const auto ip = api::read_ip(text);
    return !ip || (ip->address.v4 && !ip->has_zeros && !ip->is_mapped) ? text : ip->address.text();
}

bool is_ipv6(const std::string& text) {
    if (text.find(':') == std::string::npos) return false;
    const auto ip = api::read_ip(text);
    return ip && !ip->address.v4;
}

// The pod's address of this type; null if it has none, or has finished.
const std::string* address_of(const Pod& pod, std::string_view address_type) {
    const auto fits = [&](const std::string& ip) {
        return !ip.empty() && is_ipv6(ip) == (address_type == "IPv6");
    };
    if (api::is_terminal(pod)) return nullptr;
    for (const auto& one : pod.status().podips())
        if (fits(one.ip())) return &one.ip();
    return fits(pod.status().podip()) ? &pod.status().podip() : nullptr;
}

void fill_target(const Pod& pod, api::core::ObjectReference* target) {
    target->set_kind("Pod");
    target->set_namespace_(pod.metadata().namespace_());
    target->set_name(pod.metadata().name());
    target->set_uid(pod.metadata().uid());
}

// The numbers of the Service's ports on one pod, 0 where it has none: all that pods differ in, so
// that ports are made once for all that have the same.
using PortNumbers = std::vector<int>;
PortNumbers numbers_of(const Service& service, const Pod& pod) {
    PortNumbers out;
    std::optional<NamedPorts> named;
    for (const auto& port : service.spec().ports())
        out.push_back(target_port(port, pod, &named));
    return out;
}
bool has_any(const PortNumbers& numbers) {
    return std::any_of(numbers.begin(), numbers.end(), [](int number) { return number != 0; });
}

// In the order of the Service.
template <class Port>
void fill_ports(const Service& service, const PortNumbers& numbers,
                google::protobuf::RepeatedPtrField<Port>* out) {
    for (std::size_t i = 0; i < numbers.size(); ++i) {
        if (numbers[i] == 0) continue;
        const auto& port = service.spec().ports(static_cast<int>(i));
        auto* made = out->Add();
        made->set_name(port.name());
        made->set_port(numbers[i]);
        made->set_protocol(port.protocol().empty() ? "TCP" : port.protocol());
        if (port.has_appprotocol()) made->set_appprotocol(port.appprotocol());
    }
}

bool sets_hostname(const Service& service, const Pod& pod) {
    return !pod.spec().hostname().empty() && pod.spec().subdomain() == service.metadata().name();
}

}  // namespace

std::vector<std::string> address_types_of(const Service& service) {
    const auto& families = service.spec().ipfamilies();
    if (!families.empty()) return {families.begin(), families.end()};
    // It was stored before Services had families, so its pods decide.
    if (service.spec().clusterip() == "None") return {"IPv4", "IPv6"};
    return {service.spec().clusterip().find(':') == std::string::npos ? "IPv4" : "IPv6"};
}

Subsets subsets_of(const Service& service, const PodList& pods) {
    const auto types = address_types_of(service);
    const auto has_ipv6 = [](const auto& pod) { return is_ipv6(pod->status().podip()); };
    const bool follows_pods = service.spec().ipfamilies().empty();
    const std::string& address_type =
        follows_pods && std::ranges::any_of(pods, has_ipv6) ? types.back() : types.front();
    const bool all = service.spec().publishnotreadyaddresses();
    PodList members;
    for (const auto& pod : pods)
        if (address_of(*pod, address_type) != nullptr && (all || !api::is_deleting(*pod)) &&
            (service.spec().ports().empty() || has_any(numbers_of(service, *pod))))
            members.push_back(pod);
    Subsets out;
    out.truncated = members.size() > kMaxAddresses;
    if (out.truncated) {
        std::stable_partition(members.begin(), members.end(),
                              [&](const auto& pod) { return all || is_ready(*pod); });
        members.resize(kMaxAddresses);
    }
    std::map<PortNumbers, api::core::EndpointSubset> by_ports;
    for (const auto& pod : members) {
        const auto ports = numbers_of(service, *pod);
        auto& subset = by_ports[ports];
        if (subset.ports().empty()) fill_ports(service, ports, subset.mutable_ports());
        auto* address =
            is_ready(*pod) || all ? subset.add_addresses() : subset.add_notreadyaddresses();
        address->set_ip(canonical_ip(*address_of(*pod, address_type)));
        if (!pod->spec().nodename().empty()) address->set_nodename(pod->spec().nodename());
        if (sets_hostname(service, *pod)) address->set_hostname(pod->spec().hostname());
        fill_target(*pod, address->mutable_targetref());
    }
    for (auto& [ports, subset] : by_ports)
        *out.subsets.Add() = std::move(subset);
    return out;
}

namespace {

Endpoint endpoint_of(const Service& service, const Pod& pod, const std::string& address,
                     const std::string& zone) {
    Endpoint out;
    out.add_addresses(canonical_ip(address));
    auto* conditions = out.mutable_conditions();
    const bool serving = is_ready(pod);
    const bool terminating = api::is_deleting(pod);
    const bool ready = service.spec().publishnotreadyaddresses() || (serving && !terminating);
    conditions->set_serving(serving);
    conditions->set_terminating(terminating);
    conditions->set_ready(ready);
    if (!pod.spec().nodename().empty()) out.set_nodename(pod.spec().nodename());
    if (!zone.empty()) out.set_zone(zone);
    const auto& prefers = service.spec().trafficdistribution();
    // The annotation takes precedence.
    const bool hinted = ready && !prefers.empty() && !wants_topology_hints(service);
    if (hinted && !zone.empty()) out.mutable_hints()->add_forzones()->set_name(zone);
    if (hinted && prefers == "PreferSameNode" && !pod.spec().nodename().empty())
        out.mutable_hints()->add_fornodes()->set_name(pod.spec().nodename());
    if (sets_hostname(service, pod)) out.set_hostname(pod.spec().hostname());
    fill_target(pod, out.mutable_targetref());
    return out;
}

// Slices that are being filled; each has one set of ports.
class Filling {
  public:
    explicit Filling(std::size_t count) : slices(count), ports_(count) {}

    bool fits(std::size_t i, const PortNumbers& ports) const {
        const int size = slices[i].endpoints_size();
        return size == 0 || (size < kMaxEndpointsPerSlice && ports_[i] == ports);
    }
    // The first that has room, or a new one. Not to be mixed with add() to other places.
    std::size_t place_for(const PortNumbers& ports) {
        // Those before had no room for these ports, and have none now.
        std::size_t& from = full_[ports];
        for (; from < slices.size(); ++from)
            if (fits(from, ports)) return from;
        slices.emplace_back();
        ports_.emplace_back();
        return from;
    }
    void add(std::size_t i, const PortNumbers& ports, Endpoint endpoint) {
        ports_[i] = ports;
        *slices[i].add_endpoints() = std::move(endpoint);
    }
    const PortNumbers& ports(std::size_t i) const { return ports_[i]; }

    std::vector<EndpointSlice> slices;

  private:
    std::vector<PortNumbers> ports_;
    std::map<PortNumbers, std::size_t> full_;  // how many of the first slices
};

}  // namespace

std::vector<EndpointSlice> slices_of(const Service& service, const PodList& pods,
                                     const SliceList& current, const ZoneOf& zone_of,
                                     std::string_view address_type) {
    struct Wanted {
        PortNumbers ports;
        const Pod* pod;
    };
    std::unordered_map<std::string_view, std::size_t> by_name;
    std::vector<Wanted> wanted;  // in the order of the pods; null: has its place
    for (const auto& pod : pods) {
        if (address_of(*pod, address_type) == nullptr) continue;
        by_name[pod->metadata().name()] = wanted.size();
        wanted.push_back({numbers_of(service, *pod), pod.get()});
    }
    const auto make = [&](const Wanted& one) {
        return endpoint_of(service, *one.pod, *address_of(*one.pod, address_type),
                           zone_of(one.pod->spec().nodename()));
    };
    Filling filling(current.size());
    for (std::size_t i = 0; i < current.size(); ++i)
        for (const auto& endpoint : current[i]->endpoints()) {
            const auto it = by_name.find(endpoint.targetref().name());
            if (it == by_name.end()) continue;
            Wanted& one = wanted[it->second];
            if (one.pod == nullptr || !filling.fits(i, one.ports)) continue;
            filling.add(i, one.ports, make(one));
            one.pod = nullptr;
        }
    for (const auto& one : wanted)
        if (one.pod != nullptr) filling.add(filling.place_for(one.ports), one.ports, make(one));
    for (std::size_t i = 0; i < filling.slices.size(); ++i)
        if (filling.slices[i].endpoints_size() > 0)
            fill_ports(service, filling.ports(i), filling.slices[i].mutable_ports());
    return std::move(filling.slices);
}

}  // namespace controllers
