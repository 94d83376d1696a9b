// What is particular to services. Their addresses (service_addresses.cc) are allocated in
// apiserver/admission/service_ips.cc.

#include <fmt/format.h>

#include <map>
#include <set>

#include "api/names.h"
#include "api/object.h"
#include "api/proto/core_v1_service.pb.h"
#include "api/quantity.h"
#include "base/ascii.h"
#include "api/kinds/addresses.h"
#include "api/kinds/cells.h"
#include "api/kinds/core/core.h"
#include "api/kinds/core/service_addresses.h"
#include "api/kinds/shared.h"

namespace kinds {

namespace {

using api::core::Service;
using Spec = api::core::ServiceSpec;
constexpr const char* kHintsKey = "service.kubernetes.io/topology-aware-hints";
constexpr const char* kModeKey = "service.kubernetes.io/topology-mode";
constexpr const char* kSourcesKey = "service.beta.kubernetes.io/load-balancer-source-ranges";

// Whether somebody outside of the cluster may ask it.
bool is_outside(const Spec& spec) {
    return has_node_ports(spec) || (spec.type() == "ClusterIP" && !spec.externalips().empty());
}

// --- what the server fills in

bool allocates_node_ports(const Spec& spec) {
    return spec.type() == "NodePort" ||
           (spec.type() == "LoadBalancer" &&
            (!spec.has_allocateloadbalancernodeports() || spec.allocateloadbalancernodeports()));
}

// The node ports that ports of the same names had, where they are not taken for others.
void keep_node_ports(Spec* spec, const Spec& before) {
    std::map<std::string_view, std::int32_t> had;
    for (const auto& port : before.ports())
        had[port.name()] = port.nodeport();
    std::set<std::int32_t> used;
    for (const auto& port : spec->ports())
        used.insert(port.nodeport());
    for (auto& port : *spec->mutable_ports()) {
        const auto it = had.find(port.name());
        if (port.nodeport() == 0 && it != had.end() && used.insert(it->second).second)
            port.set_nodeport(it->second);
    }
}

// What only the old type had goes, unless the manifest changes it.
void drop_unused(Spec* spec, const Spec& before) {
    if (!has_node_ports(*spec)) {
        std::set<std::int32_t> had;
        for (const auto& port : before.ports())
            had.insert(port.nodeport());
        for (auto& port : *spec->mutable_ports())
            if (had.contains(port.nodeport())) port.clear_nodeport();
    }
    if (is_outside(before) && !is_outside(*spec) &&
        spec->externaltrafficpolicy() == before.externaltrafficpolicy())
        spec->clear_externaltrafficpolicy();
    if (has_health_port(before) && !has_health_port(*spec) &&
        spec->healthchecknodeport() == before.healthchecknodeport())
        spec->clear_healthchecknodeport();
    if (before.type() != "LoadBalancer" || spec->type() == "LoadBalancer") return;
    if (spec->allocateloadbalancernodeports() == before.allocateloadbalancernodeports())
        spec->clear_allocateloadbalancernodeports();
    if (spec->loadbalancerclass() == before.loadbalancerclass()) spec->clear_loadbalancerclass();
}

// Before Kubernetes 1.20, Services had only clusterIP. The family of a headless one depends on the
// cluster, so it is set by the next update.
void complete_stored_service(Service* service) {
    auto* spec = service->mutable_spec();
    if (!has_address(*spec)) return;
    match_addresses(spec, nullptr);
    if (!spec->ipfamilies().empty() || spec->clusterip() == "None") return;
    for (const std::string& ip : spec->clusterips())
        spec->add_ipfamilies(is_ipv6(ip) ? "IPv6" : "IPv4");
    spec->set_ipfamilypolicy(spec->ipfamilies_size() == 2 ? "RequireDualStack" : "SingleStack");
}

void prepare_service(Service* service) {
    match_addresses(service->mutable_spec(), nullptr);
}

// A replaced manifest seldom repeats what was allocated: the service keeps it.
void prepare_service_update(Service* service, const Service& old, std::string_view subresource) {
    if (!subresource.empty()) return;
    auto* spec = service->mutable_spec();
    const auto& before = old.spec();
    keep_addresses(spec, before);
    match_addresses(spec, &before);
    if (allocates_node_ports(*spec) && allocates_node_ports(before)) keep_node_ports(spec, before);
    if (has_health_port(*spec) && has_health_port(before) && spec->healthchecknodeport() == 0)
        spec->set_healthchecknodeport(before.healthchecknodeport());
    drop_unused(spec, before);
    if (spec->type() != "LoadBalancer" && !service->status().loadbalancer().ingress().empty())
        service->mutable_status()->clear_loadbalancer();
}

// --- what is refused

void check_affinity(const Spec& spec, const Place& at) {
    constexpr std::int32_t kLongest = 86400;
    const Place config = at / "sessionAffinityConfig";
    if (!(at / "sessionAffinity").needs_one_of(spec.sessionaffinity(), {"ClientIP", "None"}))
        return;
    if (spec.sessionaffinity() == "None") {
        if (spec.has_sessionaffinityconfig())
            config.forbidden("must not be set when session affinity is None");
        return;
    }
    const auto seconds = spec.sessionaffinityconfig().clientip().timeoutseconds();
    if (seconds <= 0 || seconds > kLongest)
        (config / "clientIP" / "timeoutSeconds")
            .invalid_number(seconds, "must be greater than 0 and less than 86400");
}

void check_ports(const Spec& spec, const Place& at) {
    std::set<std::string_view> names;
    for (int i = 0; i < spec.ports_size(); ++i) {
        const auto& port = spec.ports(i);
        const Place one = at[i];
        if (port.name().empty()) {
            if (spec.ports_size() > 1) (one / "name").required();
        } else {
            (one / "name").obeys(port.name(), api::bad_dns1123_label);
            if (!names.insert(port.name()).second) (one / "name").duplicate(port.name());
        }
        (one / "port").is_port(port.port());
        (one / "protocol").needs_one_of(port.protocol(), {"SCTP", "TCP", "UDP"});
        check_port(port.targetport(), one / "targetPort");
        if (port.has_appprotocol())
            (one / "appProtocol").obeys(port.appprotocol(), api::bad_qualified_name);
    }
}

void check_port_numbers(const Spec& spec, const Place& at) {
    std::set<std::pair<std::string_view, std::int32_t>> node_ports, ports;
    for (int i = 0; i < spec.ports_size(); ++i)
        if (spec.ports(i).nodeport() != 0 && spec.type() == "ClusterIP")
            (at[i] / "nodePort").forbidden("may not be used when `type` is 'ClusterIP'");
    for (int i = 0; i < spec.ports_size(); ++i) {
        const auto& port = spec.ports(i);
        if (port.nodeport() != 0 && !node_ports.emplace(port.protocol(), port.nodeport()).second)
            (at[i] / "nodePort").duplicate_json(std::to_string(port.nodeport()));
    }
    for (int i = 0; i < spec.ports_size(); ++i) {
        const auto& port = spec.ports(i);
        if (!ports.emplace(port.protocol(), port.port()).second)
            at[i].duplicate_json(fmt::format(
                R"({{"Name":"","Protocol":"{}","AppProtocol":null,"Port":{},"TargetPort":0,"NodePort":0}})",
                port.protocol(), port.port()));
    }
}

constexpr const char* kOnlyBalanced = "may only be used when `type` is 'LoadBalancer'";

void check_annotated_sources(const Service& service, const Place& at) {
    const auto& all = service.metadata().annotations();
    const auto it = all.find(kSourcesKey);
    if (it == all.end()) return;
    if (service.spec().type() != "LoadBalancer") at.forbidden(kOnlyBalanced);
    std::string_view left = base::trim(it->second);
    while (!left.empty())
        at.obeys(base::trim(base::take_until(&left, ',')), bad_legacy_cidr);
}

void check_balancer(const Service& service, const Place& root) {
    const auto& spec = service.spec();
    const Place at = root / "spec";
    const bool is_balanced = spec.type() == "LoadBalancer";
    const Place sources = at / "LoadBalancerSourceRanges";
    if (spec.loadbalancersourceranges().empty())
        check_annotated_sources(service, (root / "metadata" / "annotations").key(kSourcesKey));
    else if (!is_balanced)
        sources.forbidden(kOnlyBalanced);
    for (int i = 0; i < spec.loadbalancersourceranges_size(); ++i)
        sources[i].obeys(base::trim(spec.loadbalancersourceranges(i)), bad_legacy_cidr);
    if (spec.has_allocateloadbalancernodeports() && !is_balanced)
        (at / "allocateLoadBalancerNodePorts").forbidden(kOnlyBalanced);
    if (!spec.has_loadbalancerclass()) return;
    if (is_balanced)
        (at / "loadBalancerClass").obeys(spec.loadbalancerclass(), api::bad_qualified_name);
    else
        (at / "loadBalancerClass").forbidden(kOnlyBalanced);
}

void check_traffic(const Spec& spec, const Place& at) {
    const Place outside = at / "externalTrafficPolicy";
    if (is_outside(spec))
        outside.needs_one_of(spec.externaltrafficpolicy(), {"Cluster", "Local"});
    else if (!spec.externaltrafficpolicy().empty())
        outside.invalid(spec.externaltrafficpolicy(),
                        "may only be set for externally-accessible services");
    const std::int32_t health = spec.healthchecknodeport();
    const Place health_port = at / "healthCheckNodePort";
    if (has_health_port(spec) && health == 0)
        health_port.required();
    else if (has_health_port(spec))
        health_port.is_port(health);
    else if (health != 0)
        health_port.invalid_number(health,
                                   "may only be set when `type` is 'LoadBalancer' and "
                                   "`externalTrafficPolicy` is 'Local'");
    if (spec.has_internaltrafficpolicy())
        (at / "internalTrafficPolicy")
            .is_one_of(spec.internaltrafficpolicy(), {"Cluster", "Local"});
    if (spec.has_trafficdistribution())
        (at / "trafficDistribution")
            .is_one_of(spec.trafficdistribution(),
                       {"PreferClose", "PreferSameZone", "PreferSameNode"});
}

void check_annotations(const Service& service, const Place& at) {
    const auto& all = service.metadata().annotations();
    const auto hints = all.find(kHintsKey);
    const auto mode = all.find(kModeKey);
    if (hints != all.end() && mode != all.end() && hints->second != mode->second)
        at.key(kModeKey).invalid(mode->second, fmt::format("must match annotations[{}] when both "
                                                           "are specified",
                                                           kHintsKey));
}

void check_service(const Service& service, const Place& root) {
    const auto& spec = service.spec();
    const Place at = root / "spec";
    const bool is_headless = spec.clusterip() == "None";
    const bool is_elsewhere = spec.type() == "ExternalName";
    check_annotations(service, root / "metadata" / "annotations");
    if (spec.ports().empty() && !is_headless && !is_elsewhere) (at / "ports").required();
    if (is_headless && has_node_ports(spec))
        (at / "clusterIPs")[0].invalid("None",
                                       "may not be set to 'None' for " + spec.type() + " services");
    if (is_elsewhere) {
        check_no_addresses(spec, at);
        std::string name = spec.externalname();
        if (name.ends_with('.')) name.pop_back();
        (at / "externalName").needs(name, api::bad_dns1123_subdomain);
    }
    check_ports(spec, at / "ports");
    check_labels(spec.selector(), at / "selector");
    check_affinity(spec, at);
    if (!is_elsewhere) check_service_addresses(spec, at);
    for (int i = 0; i < spec.externalips_size(); ++i)
        if ((at / "externalIPs")[i].obeys(spec.externalips(i), bad_legacy_ip))
            (at / "externalIPs")[i].obeys(spec.externalips(i), bad_endpoint_ip);
    (at / "type")
        .needs_one_of(spec.type(), {"ClusterIP", "ExternalName", "LoadBalancer", "NodePort"});
    check_port_numbers(spec, at / "ports");
    check_balancer(service, root);
    check_traffic(spec, at);
}

void check_service_update(const Service& service, const Service& old, const Place& root) {
    const auto& now = service.spec();
    const auto& before = old.spec();
    const Place at = root / "spec";
    check_address_changes(now, before, at);
    if (now.type() == "LoadBalancer" && before.type() == "LoadBalancer" &&
        (now.has_loadbalancerclass() != before.has_loadbalancerclass() ||
         now.loadbalancerclass() != before.loadbalancerclass()))
        (at / "loadBalancerClass")
            .invalid_json(
                now.has_loadbalancerclass() ? '"' + now.loadbalancerclass() + '"' : "null",
                "may not change once set");
    if (has_health_port(now) && has_health_port(before) && before.healthchecknodeport() != 0 &&
        now.healthchecknodeport() != before.healthchecknodeport())
        (at / "healthCheckNodePort").forbidden("field is immutable");
}

void check_service_status(const Service& service, const Service& /*old*/, const Place& root) {
    const Place at = root / "status" / "loadBalancer" / "ingress";
    const auto& ingress = service.status().loadbalancer().ingress();
    if (!ingress.empty() && service.spec().type() != "LoadBalancer")
        return at.forbidden("may only be used when `spec.type` is 'LoadBalancer'");
    for (int i = 0; i < ingress.size(); ++i) {
        const auto& one = ingress[i];
        const Place mode = at[i] / "ipMode";
        if (!one.ip().empty()) (at[i] / "ip").obeys(one.ip(), bad_legacy_ip);
        if (!one.ip().empty() && !one.has_ipmode())
            mode.required("must be specified when `ip` is set");
        else if (one.ip().empty() && one.has_ipmode())
            mode.forbidden("may not be specified when `ip` is not set");
        else if (one.has_ipmode())
            mode.is_one_of(one.ipmode(), {"Proxy", "VIP"});
        if (one.hostname().empty()) continue;
        (at[i] / "hostname").obeys(one.hostname(), api::bad_dns1123_subdomain);
        if (bad_ip(one.hostname()).empty())
            (at[i] / "hostname").invalid(one.hostname(), "must be a DNS name, not an IP address");
    }
}

Warnings service_warnings(const Service& service, const Service* /*old*/) {
    Warnings out;
    const auto& spec = service.spec();
    if (service.metadata().annotations().contains(kHintsKey))
        out.push_back(
            fmt::format("annotation {} is deprecated, please use {} instead", kHintsKey, kModeKey));
    for (int i = 0; i < spec.clusterips_size(); ++i)
        warn_of_ip(spec.clusterips(i), fmt::format("spec.clusterIPs[{}]", i), &out);
    for (int i = 0; i < spec.externalips_size(); ++i)
        warn_of_ip(spec.externalips(i), fmt::format("spec.externalIPs[{}]", i), &out);
    warn_of_ip(spec.loadbalancerip(), "spec.loadBalancerIP", &out);
    for (int i = 0; i < spec.loadbalancersourceranges_size(); ++i)
        warn_of_cidr(spec.loadbalancersourceranges(i),
                     fmt::format("spec.loadBalancerSourceRanges[{}]", i), &out);
    const bool is_elsewhere = spec.type() == "ExternalName";
    if (is_elsewhere && !spec.externalips().empty())
        out.emplace_back("spec.externalIPs is ignored when spec.type is \"ExternalName\"");
    if (!is_elsewhere && !spec.externalname().empty())
        out.emplace_back("spec.externalName is ignored when spec.type is not \"ExternalName\"");
    if (!spec.externalips().empty())
        out.emplace_back(
            "spec.externalIPs is deprecated and may no longer be implemented in some clusters");
    if (spec.trafficdistribution() == "PreferClose")
        out.emplace_back(
            "spec.trafficDistribution: \"PreferClose\" is deprecated; use \"PreferSameZone\"");
    return out;
}

std::string external_ip(const api::core::Service& s) {
    const auto external = joined(s.spec().externalips());
    if (s.spec().type() == "ExternalName") return or_none(s.spec().externalname());
    if (s.spec().type() != "LoadBalancer") return or_none(external);
    auto out = joined(s.status().loadbalancer().ingress(),
                      [](const auto& i) { return i.ip().empty() ? i.hostname() : i.ip(); });
    if (!external.empty()) out += (out.empty() ? "" : ",") + external;
    return out.empty() ? "<pending>" : out;
}

Cells service_cells(const api::core::Service& s, const CellContext& c) {
    const auto ports = joined(s.spec().ports(), [](const auto& p) {
        return p.nodeport() > 0 ? fmt::format("{}:{}/{}", p.port(), p.nodeport(), p.protocol())
                                : fmt::format("{}/{}", p.port(), p.protocol());
    });
    return {s.metadata().name(), s.spec().type(), or_none(s.spec().clusterip()),     external_ip(s),
            or_none(ports),      age_of(s, c),    selector_text(s.spec().selector())};
}

bool is_empty(const api::IntOrString& v) {
    return v.type() == 0 ? v.intval() == 0 : v.strval().empty();
}

void complete_service(api::core::Service* object) {
    auto* spec = object->mutable_spec();
    if (spec->sessionaffinity().empty()) spec->set_sessionaffinity("None");
    if (spec->type().empty()) spec->set_type("ClusterIP");
    if (spec->sessionaffinity() == "None") spec->clear_sessionaffinityconfig();
    if (spec->sessionaffinity() == "ClientIP") {
        auto* client = spec->mutable_sessionaffinityconfig()->mutable_clientip();
        if (!client->has_timeoutseconds()) client->set_timeoutseconds(10800);
    }
    for (auto& port : *spec->mutable_ports())
        if (is_empty(port.targetport()))
            *port.mutable_targetport() = api::int_or_string(port.port());
    const bool balanced = spec->type() == "LoadBalancer";
    const bool outside = balanced || spec->type() == "NodePort";
    const bool inside = spec->type() == "ClusterIP";
    if ((outside || (inside && spec->externalips_size() > 0)) &&
        spec->externaltrafficpolicy().empty())
        spec->set_externaltrafficpolicy("Cluster");
    if ((outside || inside) && !spec->has_internaltrafficpolicy())
        spec->set_internaltrafficpolicy("Cluster");
    if (spec->type() == "ExternalName") spec->clear_internaltrafficpolicy();
    if (!balanced) return;
    if (!spec->has_allocateloadbalancernodeports()) spec->set_allocateloadbalancernodeports(true);
    if (object->status().loadbalancer().ingress().empty()) return;
    for (auto& i : *object->mutable_status()->mutable_loadbalancer()->mutable_ingress())
        if (!i.ip().empty() && !i.has_ipmode()) i.set_ipmode("VIP");
}

}  // namespace

BuiltIn service_rules() {
    return {.facts = {.create_on_update = true,
                      .returns_deleted = true,
                      .bad_name = bad_service_name},
            .complete_stored = typed<complete_stored_service>,
            .prepare = typed<prepare_service>,
            .prepare_update = typed<prepare_service_update>,
            .check = typed<check_service>,
            .check_update = typed<check_service_update>,
            .check_status = typed<check_service_status>,
            .warnings = typed<service_warnings>,
            .defaults = {.constants = {{"core.v1.ServicePort", "protocol", "TCP"}},
                         .completions = {{"core.v1.Service", typed<complete_service>}}},
            .cells = typed<service_cells>};
}

}  // namespace kinds
