#pragma once
// The addresses of services: clusterIP and clusterIPs, which say the same twice, and their
// families; which ports they have on nodes. Pure.

#include "api/address_range.h"
#include "api/v1.h"
#include "api/kinds/place.h"

namespace k8s::io::api::core::v1 {
class ServiceSpec;
}

namespace kinds {

// Whether its type gives it addresses of the cluster.
bool has_address(const api::core::ServiceSpec& spec);
bool has_node_ports(const api::core::ServiceSpec& spec);
// Whether there is a port of the nodes at which load balancers ask for their health.
bool has_health_port(const api::core::ServiceSpec& spec);

// What a manifest leaves out stays as it was, and what its type has no use for goes.
void keep_addresses(api::core::ServiceSpec* spec, const api::core::ServiceSpec& before);
// Makes clusterIPs what clusterIP says, where only that was written. `before`: null when it is new.
void match_addresses(api::core::ServiceSpec* spec, const api::core::ServiceSpec* before);

// `at`: the spec, everywhere. Of a service that has none.
void check_no_addresses(const api::core::ServiceSpec& spec, const Place& at);
void check_service_addresses(const api::core::ServiceSpec& spec, const Place& at);
// Fills in ipFamilyPolicy and ipFamilies, and rejects a family that the cluster does not have.
// `ranges` is --service-cluster-ip-range.
void settle_families(api::core::ServiceSpec* spec, const std::vector<api::AddressRange>& ranges,
                     const Place& at);
// An update may drop the secondary family only together with the dual-stack policy.
void check_released_family(const api::core::ServiceSpec& now, const api::core::ServiceSpec& before,
                           const Place& at);
void check_address_changes(const api::core::ServiceSpec& now, const api::core::ServiceSpec& before,
                           const Place& at);

}  // namespace kinds
