// What is particular to ingresses.

#include <fmt/format.h>

#include "api/names.h"
#include "api/proto/networking_v1.pb.h"
#include "api/util.h"
#include "api/kinds/addresses.h"
#include "api/kinds/cells.h"
#include "api/kinds/hosts.h"
#include "api/kinds/networking.h"
#include "api/kinds/shared.h"

namespace kinds {

namespace {

using api::networking::Ingress;
using api::networking::IngressBackend;
constexpr const char* kClass = "kubernetes.io/ingress.class";

void check_resource_backend(const api::core::TypedLocalObjectReference& to, const Place& at) {
    if (to.has_apigroup()) (at / "apiGroup").obeys(to.apigroup(), api::bad_dns1123_subdomain);
    (at / "kind").needs(to.kind(), api::bad_path_segment);
    (at / "name").needs(to.name(), api::bad_path_segment);
}

void check_backend(const IngressBackend& backend, const Place& at) {
    if (backend.has_resource() && backend.has_service())
        return at.invalid("", "cannot set both resource and service backends");
    if (backend.has_resource()) return check_resource_backend(backend.resource(), at / "resource");
    if (!backend.has_service()) return at.invalid("", "resource or service backend is required");
    const Place service = at / "service";
    const auto& port = backend.service().port();
    (service / "name").needs(backend.service().name(), bad_service_name);
    if (!port.name().empty() && port.number() != 0)
        at.invalid("", "cannot set both port name & port number");
    else if (!port.name().empty())
        (service / "port" / "name").obeys(port.name(), api::bad_port_name);
    else if (port.number() != 0)
        (service / "port" / "number").is_port(port.number());
    else
        at.required("port name or number is required");
}

// One that is matched from its beginning on.
void check_matched_path(const std::string& path, const Place& at) {
    if (!path.starts_with('/')) at.invalid(path, "must be an absolute path");
    for (const char* part : {"//", "/./", "/../", "%2f", "%2F"})
        if (path.find(part) != path.npos)
            at.invalid(path, fmt::format("must not contain '{}'", part));
    for (const char* end : {"/..", "/."})
        if (path.ends_with(end)) at.invalid(path, fmt::format("cannot end with '{}'", end));
}

void check_path(const api::networking::HTTPIngressPath& path, const Place& at) {
    const Place type = at / "pathType";
    if (!path.has_pathtype()) return type.required("pathType must be specified");
    if (path.pathtype() == "Exact" || path.pathtype() == "Prefix")
        check_matched_path(path.path(), at / "path");
    else if (path.pathtype() != "ImplementationSpecific")
        type.not_supported(path.pathtype(), {"Exact", "ImplementationSpecific", "Prefix"});
    else if (!path.path().empty() && path.path()[0] != '/')
        (at / "path").invalid(path.path(), "must be an absolute path");
    check_backend(path.backend(), at / "backend");
}

void check_rule(const api::networking::IngressRule& rule, const Place& at) {
    if (!rule.host().empty()) {
        const Place host = at / "host";
        if (is_ip(rule.host())) host.invalid(rule.host(), "must be a DNS name, not an IP address");
        host.obeys(rule.host(), bad_host);
    }
    if (!rule.ingressrulevalue().has_http()) return;
    const auto& paths = rule.ingressrulevalue().http().paths();
    const Place list = at / "http" / "paths";
    if (paths.empty()) list.required();
    for (int i = 0; i < paths.size(); ++i)
        check_path(paths[i], list[i]);
}

void check_ingress(const Ingress& ingress, const Place& root) {
    const auto& spec = ingress.spec();
    const Place at = root / "spec";
    if (spec.rules().empty() && !spec.has_defaultbackend())
        at.invalid_json("null", "either `defaultBackend` or `rules` must be specified");
    if (spec.has_defaultbackend()) check_backend(spec.defaultbackend(), at / "defaultBackend");
    for (int i = 0; i < spec.rules_size(); ++i)
        check_rule(spec.rules(i), (at / "rules")[i]);
    for (int i = 0; i < spec.tls_size(); ++i) {
        const auto& tls = spec.tls(i);
        const Place one = (at / "tls")[i];
        for (int k = 0; k < tls.hosts_size(); ++k)
            (one / "hosts")[k].obeys(tls.hosts(k), bad_host);
        if (!tls.secretname().empty())
            (one / "secretName").obeys(tls.secretname(), api::bad_dns1123_subdomain);
    }
    if (spec.has_ingressclassname())
        (at / "ingressClassName").obeys(spec.ingressclassname(), api::bad_dns1123_subdomain);
}

void check_new_ingress(const Ingress& ingress, const Place& at) {
    const auto& annotations = ingress.metadata().annotations();
    const auto named = annotations.find(kClass);
    if (named != annotations.end() && ingress.spec().has_ingressclassname() &&
        named->second != ingress.spec().ingressclassname())
        (at / "annotations" / kClass)
            .invalid(named->second, "must match `ingressClassName` when both are specified");
}

void check_ingress_status(const Ingress& now, const Ingress& /*old*/, const Place& at) {
    const auto& balancers = now.status().loadbalancer().ingress();
    for (int i = 0; i < balancers.size(); ++i) {
        const Place one = (at / "status" / "loadBalancer" / "ingress")[i];
        const std::string& host = balancers[i].hostname();
        if (!balancers[i].ip().empty()) (one / "ip").obeys(balancers[i].ip(), bad_legacy_ip);
        if (host.empty()) continue;
        (one / "hostname").obeys(host, api::bad_dns1123_subdomain);
        if (is_ip(host)) (one / "hostname").invalid(host, "must be a DNS name, not an IP address");
    }
}

Warnings ingress_warnings(const Ingress& ingress, const Ingress* old) {
    if (old != nullptr) {
        Warnings out;
        if (api::same(ingress.status(), old->status())) return out;
        for (int i = 0; const auto& one : ingress.status().loadbalancer().ingress())
            warn_of_ip(one.ip(), fmt::format("status.loadBalancer.ingress[{}]", i++), &out);
        return out;
    }
    if (ingress.spec().has_ingressclassname() ||
        !ingress.metadata().annotations().contains(kClass))
        return {};
    return {
        "annotation \"kubernetes.io/ingress.class\" is deprecated, please use "
        "'spec.ingressClassName' instead"};
}

Cells ingress_cells(const api::networking::Ingress& i, const CellContext& c) {
    std::vector<std::string> hosts;
    for (const auto& rule : i.spec().rules())
        if (!rule.host().empty()) hosts.push_back(rule.host());
    std::vector<std::string> addresses;
    for (const auto& a : i.status().loadbalancer().ingress())
        addresses.push_back(a.ip().empty() ? a.hostname() : a.ip());
    return {i.metadata().name(),
            i.spec().has_ingressclassname() ? i.spec().ingressclassname() : "<none>",
            or_else(shortened(hosts), "*"),
            joined(addresses),
            i.spec().tls().empty() ? "80" : "80, 443",
            age_of(i, c)};
}

}  // namespace

BuiltIn ingress_rules() {
    return {.facts = {.generation = true},
            .check = typed<check_ingress>,
            .check_new = typed<check_new_ingress>,
            .check_status = typed<check_ingress_status>,
            .warnings = typed<ingress_warnings>,
            .cells = typed<ingress_cells>};
}

}  // namespace kinds
