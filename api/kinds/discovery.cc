// The group discovery: endpoint slices.

#include <set>

#include "api/names.h"
#include "api/proto/discovery_v1.pb.h"
#include "api/util.h"
#include "api/kinds/addresses.h"
#include "api/kinds/cells.h"
#include "api/kinds/groups.h"
#include "api/kinds/hosts.h"
#include "api/kinds/shared.h"
#include "base/split.h"

namespace kinds {

namespace {

using api::discovery::Endpoint;
using api::discovery::EndpointSlice;

std::string bad_full_name(std::string_view text) {
    if (text.ends_with('.')) text.remove_suffix(1);
    if (auto wrong = api::bad_dns1123_subdomain(text); !wrong.empty()) return wrong;
    if (text.find('.') == text.npos)
        return "should be a domain with at least two segments separated by dots";
    for (const std::string_view label : base::split(text, '.'))
        if (auto wrong = api::bad_dns1123_label(label); !wrong.empty()) return wrong;
    return {};
}

// Masters that serve one machine only say so, and are found there.
bool is_of_masters(const EndpointSlice& slice) {
    return slice.metadata().namespace_() == "default" &&
           api::label(slice, "kubernetes.io/service-name") == "kubernetes";
}

void check_address(const std::string& address, const EndpointSlice& slice, const Place& list,
                   int i) {
    const std::string& type = slice.addresstype();
    if (type == "FQDN") {
        list[i].obeys(address, bad_full_name);
        return;
    }
    if (type != "IPv4" && type != "IPv6") return;
    if (!list[i].obeys(address, type == "IPv6" ? bad_canonical_ip : bad_legacy_ip)) return;
    if (!is_of_masters(slice)) list[i].obeys(address, bad_endpoint_ip);
    if (is_ipv6(address) != (type == "IPv6"))
        list.invalid(address, "must be an " + type + " address");
}

template <class List>
void check_hints(const List& hints, Place::Rule bad, const Place& at) {
    constexpr int kMost = 8;
    if (!at.has_at_most(hints, kMost)) return;
    std::set<std::string_view> names;
    for (int i = 0; i < hints.size(); ++i) {
        if (!names.insert(hints[i].name()).second) (at[i] / "name").duplicate(hints[i].name());
        (at[i] / "name").obeys(hints[i].name(), bad);
    }
}

void check_endpoint(const Endpoint& endpoint, const EndpointSlice& slice, const Place& at) {
    constexpr int kMostAddresses = 100;
    const Place addresses = at / "addresses";
    if (endpoint.addresses().empty())
        addresses.required();
    else if (addresses.has_at_most(endpoint.addresses(), kMostAddresses))
        for (int i = 0; i < endpoint.addresses_size(); ++i)
            check_address(endpoint.addresses(i), slice, addresses, i);
    if (endpoint.has_nodename())
        (at / "nodeName").obeys(endpoint.nodename(), api::bad_dns1123_subdomain);
    if (endpoint.has_hostname())
        (at / "hostname").obeys(endpoint.hostname(), api::bad_dns1123_label);
    check_hints(endpoint.hints().forzones(), api::bad_label_value, at / "hints" / "forZones");
    check_hints(endpoint.hints().fornodes(), api::bad_dns1123_subdomain, at / "hints" / "forNodes");
}

void check_ports(const EndpointSlice& slice, const Place& at) {
    constexpr int kMost = 20'000;
    if (!at.has_at_most(slice.ports(), kMost)) return;
    std::set<std::string_view> names;
    for (int i = 0; i < slice.ports_size(); ++i) {
        const auto& port = slice.ports(i);
        const Place name = at[i] / "name";
        if (!port.name().empty()) name.obeys(port.name(), api::bad_dns1123_label);
        if (!names.insert(port.name()).second) name.duplicate(port.name());
        (at[i] / "protocol").is_one_of(port.protocol(), {"SCTP", "TCP", "UDP"});
        if (port.has_appprotocol())
            (at[i] / "appProtocol").obeys(port.appprotocol(), api::bad_qualified_name);
    }
}

void check_slice(const EndpointSlice& slice, const Place& root) {
    (root / "addressType").needs_one_of(slice.addresstype(), {"FQDN", "IPv4", "IPv6"});
    check_ports(slice, root / "ports");
}

void check_slice_endpoints(const EndpointSlice& slice, const Place& root) {
    constexpr int kMost = 1000;
    const Place at = root / "endpoints";
    if (!at.has_at_most(slice.endpoints(), kMost)) return;
    for (int i = 0; i < slice.endpoints_size(); ++i)
        check_endpoint(slice.endpoints(i), slice, at[i]);
}

void check_slice_update(const EndpointSlice& now, const EndpointSlice& old, const Place& at) {
    // Endpoints that were stored under older rules may stay, as long as none of them changes.
    if (is_of_masters(now) != is_of_masters(old) ||
        !std::ranges::equal(now.endpoints(), old.endpoints(),
                            [](const auto& a, const auto& b) { return api::same(a, b); }))
        check_slice_endpoints(now, at);
    if (now.addresstype() != old.addresstype()) (at / "addressType").changed();
}

// Of v1beta1; what it said stands in fields of its own.
void drop_topology(EndpointSlice* slice) {
    for (auto& endpoint : *slice->mutable_endpoints())
        endpoint.clear_deprecatedtopology();
}

void prepare_slice_update(EndpointSlice* now, const EndpointSlice& old,
                          std::string_view /*subresource*/) {
    const auto& before = old.endpoints();
    const bool is_same = std::ranges::equal(now->endpoints(), before, [](auto& a, auto& b) {
        return api::labels_text(a.deprecatedtopology()) == api::labels_text(b.deprecatedtopology());
    });
    drop_topology(now);
    // Labels say whose endpoints they are.
    if (!is_same ||
        api::labels_text(now->metadata().labels()) != api::labels_text(old.metadata().labels()))
        now->mutable_metadata()->set_generation(old.metadata().generation() + 1);
}

Warnings slice_warnings(const EndpointSlice& slice, const EndpointSlice* old) {
    if (old != nullptr || slice.addresstype() != "FQDN") return {};
    return {"spec.addressType: FQDN endpoints are deprecated"};
}

Cells endpoint_slice_cells(const api::discovery::EndpointSlice& e, const CellContext& c) {
    std::vector<std::string> ports, addresses;
    for (const auto& p : e.ports())
        ports.push_back(p.has_port() ? std::to_string(p.port()) : "*");
    for (const auto& endpoint : e.endpoints())
        for (const auto& a : endpoint.addresses())
            addresses.push_back(a);
    return {e.metadata().name(), e.addresstype(), or_else(shortened(ports), "<unset>"),
            or_else(shortened(addresses), "<unset>"), age_of(e, c)};
}

}  // namespace

Rows discovery_kinds() {
    return {{"endpointslices",
             {.facts = {.generation = true},
              .prepare = typed<drop_topology>,
              .prepare_update = typed<prepare_slice_update>,
              .check = typed<check_slice>,
              .check_new = typed<check_slice_endpoints>,
              .check_update = typed<check_slice_update>,
              .warnings = typed<slice_warnings>,
              .defaults = {.constants = {{"discovery.v1.EndpointPort", "name", ""},
                                         {"discovery.v1.EndpointPort", "protocol", "TCP"}}},
              .cells = typed<endpoint_slice_cells>}}};
}

}  // namespace kinds
