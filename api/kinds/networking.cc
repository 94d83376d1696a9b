// The group networking: classes of ingresses, addresses of services and their ranges. Ingresses and
// network policies have files of their own.

#include "api/kinds/networking.h"

#include "api/codec/json.h"
#include "api/names.h"
#include "api/proto/networking_v1.pb.h"
#include "api/release.h"
#include "api/util.h"
#include "base/ascii.h"
#include "api/kinds/addresses.h"
#include "api/kinds/cells.h"
#include "api/kinds/go_json.h"
#include "api/kinds/groups.h"
#include "api/kinds/hosts.h"

namespace kinds {

namespace {

using api::networking::IngressClass;
using api::networking::IPAddress;
using api::networking::ServiceCIDR;
constexpr const char* kStands = "field is immutable";

void check_parameters(const api::networking::IngressClassParametersReference& p, const Place& at) {
    if (p.has_apigroup()) (at / "apiGroup").obeys(p.apigroup(), api::bad_dns1123_subdomain);
    (at / "kind").needs(p.kind(), api::bad_path_segment);
    (at / "name").needs(p.name(), api::bad_path_segment);
    const Place where = at / "namespace";
    if (!(at / "scope").is_one_of(p.scope(), {"Cluster", "Namespace"})) return;
    if (p.scope() == "Cluster") {
        if (p.has_namespace_()) where.forbidden("`parameters.scope` is set to 'Cluster'");
    } else if (p.namespace_().empty()) {
        where.required("`parameters.scope` is set to 'Namespace'");
    } else {
        where.obeys(p.namespace_(), api::bad_dns1123_label);
    }
}

void check_class(const IngressClass& one, const Place& root) {
    constexpr std::size_t kMost = 250;
    const Place at = root / "spec";
    if (one.spec().controller().size() > kMost) (at / "controller").too_long(kMost);
    check_domain_path(one.spec().controller(), at / "controller");
    if (one.spec().has_parameters()) check_parameters(one.spec().parameters(), at / "parameters");
}

void check_class_update(const IngressClass& now, const IngressClass& old, const Place& at) {
    if (now.spec().controller() != old.spec().controller())
        (at / "spec" / "controller").invalid(now.spec().controller(), kStands);
}

void check_address(const IPAddress& address, const Place& root) {
    const Place at = root / "spec" / "parentRef";
    if (!address.spec().has_parentref()) return at.required();
    const auto& parent = address.spec().parentref();
    if (!parent.group().empty()) (at / "group").obeys(parent.group(), api::bad_dns1123_subdomain);
    (at / "resource").needs(parent.resource(), api::bad_path_segment);
    (at / "name").needs(parent.name(), api::bad_path_segment);
    if (!parent.namespace_().empty())
        (at / "namespace").obeys(parent.namespace_(), api::bad_path_segment);
}

void check_address_update(const IPAddress& now, const IPAddress& old, const Place& at) {
    if (!api::equivalent(now.spec().parentref(), old.spec().parentref()))
        (at / "spec" / "parentRef").changed();
}

void check_ranges(const ServiceCIDR& range, const Place& root) {
    const auto& cidrs = range.spec().cidrs();
    const Place at = root / "spec" / "cidrs";
    if (cidrs.empty()) return at.required("at least one CIDR required");
    if (cidrs.size() > 2)
        return at.invalid_json(go_json(range.spec()), "may only hold up to 2 values");
    bool are_right = true;
    for (int i = 0; i < cidrs.size(); ++i)
        are_right = at[i].obeys(cidrs[i], bad_canonical_cidr) && are_right;
    if (are_right && cidrs.size() == 2 && is_ipv6(cidrs[0]) == is_ipv6(cidrs[1]))
        at.invalid_json("[\"" + cidrs[0] + "\",\"" + cidrs[1] + "\"]",
                        "may specify no more than one IP for each IP family, i.e 192.168.0.0/24 "
                        "and 2001:db8::/64");
}

// A second family may be added.
void check_ranges_update(const ServiceCIDR& now, const ServiceCIDR& old, const Place& root) {
    const auto& cidrs = now.spec().cidrs();
    const auto& had = old.spec().cidrs();
    const Place at = root / "spec" / "cidrs";
    const bool grows = had.size() == 1 && cidrs.size() == 2;
    if (cidrs.size() != had.size() && !grows) return at.invalid_json(go_json(now.spec()), kStands);
    for (int i = 0; i < had.size(); ++i)
        if (cidrs[i] != had[i]) at[i].invalid(cidrs[i], kStands);
    if (grows) check_ranges(now, root);
}

Cells ingress_class_cells(const api::networking::IngressClass& object, const CellContext& c) {
    const auto& spec = object.spec();
    std::string parameters = "<none>";
    if (spec.has_parameters()) {
        const auto& p = spec.parameters();
        parameters = p.kind() + (p.apigroup().empty() ? "" : "." + p.apigroup()) + "/" + p.name();
    }
    return {object.metadata().name(), spec.controller(), parameters, age_of(object, c)};
}

Cells service_cidr_cells(const api::networking::ServiceCIDR& object, const CellContext& c) {
    return {object.metadata().name(), joined(object.spec().cidrs()), age_of(object, c)};
}

Cells ip_address_cells(const api::networking::IPAddress& object, const CellContext& c) {
    const auto& parent = object.spec().parentref();
    std::string text = base::to_lower(parent.resource());
    if (!parent.group().empty()) text += "." + base::to_lower(parent.group());
    if (!parent.namespace_().empty()) text += "/" + parent.namespace_();
    return {object.metadata().name(), text + "/" + parent.name(), age_of(object, c)};
}

}  // namespace

Rows networking_kinds() {
    const bool writes_status = !api::is_enabled("ServiceCIDRStatusFieldWiping");
    return {
        {"ingresses", ingress_rules()},
        {"networkpolicies", network_policy_rules()},
        {"ingressclasses",
         {.facts = {.generation = true},
          .check = typed<check_class>,
          .check_update = typed<check_class_update>,
          .defaults = {.constants = {{"networking.v1.IngressClassParametersReference", "scope",
                                      "Cluster"}}},
          .cells = typed<ingress_class_cells>}},
        {"ipaddresses",
         {.facts = {.bad_name = bad_canonical_ip},
          .check = typed<check_address>,
          .check_update = typed<check_address_update>,
          .cells = typed<ip_address_cells>}},
        {"servicecidrs",
         {.facts = {.keep_status_on_create = writes_status, .keep_status_on_update = writes_status},
          .check_new = typed<check_ranges>,
          .check_update = typed<check_ranges_update>,
          .cells = typed<service_cidr_cells>}}};
}

}  // namespace kinds
