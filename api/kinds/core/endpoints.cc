// Endpoints: where a service's traffic goes, as it was said before there were slices of them.

#include <fmt/format.h>

#include <algorithm>

#include "api/names.h"
#include "api/proto/core_v1_service.pb.h"
#include "api/util.h"
#include "api/kinds/addresses.h"
#include "api/kinds/cells.h"
#include "api/kinds/core/core.h"
#include "api/kinds/shared.h"

namespace kinds {

namespace core = api::core;
using core::Endpoints;

namespace {

// Where the masters are: one that is tried out listens on its own machine only.
bool is_of_masters(const Endpoints& endpoints) {
    return endpoints.metadata().name() == "kubernetes" &&
           endpoints.metadata().namespace_() == "default";
}

template <class Addresses>
void check_addresses(const Addresses& addresses, bool anywhere, const Place& at) {
    for (int i = 0; i < addresses.size(); ++i) {
        const auto& address = addresses[i];
        (at[i] / "ip").obeys(address.ip(), bad_legacy_ip);
        if (!anywhere) (at[i] / "ip").obeys(address.ip(), bad_endpoint_ip);
        if (!address.hostname().empty())
            (at[i] / "hostname").obeys(address.hostname(), api::bad_dns1123_label);
        if (address.has_nodename())
            (at[i] / "nodeName").obeys(address.nodename(), api::bad_dns1123_subdomain);
    }
}

void check_port(const core::EndpointPort& port, bool needs_name, const Place& at) {
    if (needs_name || !port.name().empty())
        (at / "name").needs(port.name(), api::bad_dns1123_label);
    (at / "port").is_port(port.port());
    (at / "protocol").needs_one_of(port.protocol(), {"SCTP", "TCP", "UDP"});
    if (port.has_appprotocol())
        (at / "appProtocol").obeys(port.appprotocol(), api::bad_qualified_name);
}

void check_endpoints(const Endpoints& endpoints, const Place& root) {
    const Place at = root / "subsets";
    const bool anywhere = is_of_masters(endpoints);
    for (int i = 0; i < endpoints.subsets_size(); ++i) {
        const auto& subset = endpoints.subsets(i);
        if (subset.addresses().empty() && subset.notreadyaddresses().empty())
            at[i].required("must specify `addresses` or `notReadyAddresses`");
        check_addresses(subset.addresses(), anywhere, at[i] / "addresses");
        check_addresses(subset.notreadyaddresses(), anywhere, at[i] / "notReadyAddresses");
        for (int k = 0; k < subset.ports_size(); ++k)
            check_port(subset.ports(k), subset.ports_size() > 1, (at[i] / "ports")[k]);
    }
}

Warnings endpoints_warnings(const Endpoints& endpoints, const Endpoints* /*old*/) {
    Warnings out{"v1 Endpoints is deprecated in v1.33+; use discovery.k8s.io/v1 EndpointSlice"};
    if (api::label(endpoints, "endpoints.kubernetes.io/managed-by") == "endpoint-controller")
        return out;
    for (int i = 0; i < endpoints.subsets_size(); ++i) {
        const auto warn = [&](const auto& addresses, const char* field) {
            for (int k = 0; k < addresses.size(); ++k)
                warn_of_ip(addresses[k].ip(), fmt::format("subsets[{}].{}[{}].ip", i, field, k),
                           &out);
        };
        warn(endpoints.subsets(i).addresses(), "addresses");
        warn(endpoints.subsets(i).notreadyaddresses(), "notReadyAddresses");
    }
    return out;
}

Cells endpoints_cells(const api::core::Endpoints& e, const CellContext& c) {
    // Each address with each port would be hundreds of millions.
    constexpr std::size_t kShown = 3;
    std::vector<std::string> items;
    std::size_t count = 0;
    for (const auto& subset : e.subsets())
        for (const auto& address : subset.addresses()) {
            count += std::max(1, subset.ports_size());
            if (subset.ports().empty() && items.size() < kShown) items.push_back(address.ip());
            for (int i = 0; i < subset.ports_size() && items.size() < kShown; ++i)
                items.push_back(fmt::format("{}:{}", address.ip(), subset.ports(i).port()));
        }
    const std::string more = count > kShown ? fmt::format(" + {} more...", count - kShown) : "";
    return {e.metadata().name(), or_none(joined(items) + more), age_of(e, c)};
}

}  // namespace

BuiltIn endpoints_rules() {
    return {.facts = {.create_on_update = true},
            .check = typed<check_endpoints>,
            .warnings = typed<endpoints_warnings>,
            .defaults = {.constants = {{"core.v1.EndpointPort", "protocol", "TCP"}}},
            .cells = typed<endpoints_cells>,
            .deprecation =
                "v1 Endpoints is deprecated in v1.33+; use discovery.k8s.io/v1 EndpointSlice"};
}

}  // namespace kinds
