#pragma once
// The built-in kinds that have rules of their own, an API group each. Who is not listed has DNS
// subdomains for names, and nothing else.

#include "api/kinds/built_in.h"

namespace kinds {

Rows admissionregistration_kinds();
Rows apiextensions_kinds();
Rows apiregistration_kinds();
Rows apps_kinds();
Rows authorization_kinds();
Rows autoscaling_kinds();
Rows batch_kinds();
Rows certificates_kinds();
Rows coordination_kinds();
Rows core_kinds();
Rows discovery_kinds();
Rows events_kinds();
Rows flowcontrol_kinds();
Rows networking_kinds();
Rows node_kinds();
Rows policy_kinds();
Rows rbac_kinds();
Rows resource_kinds();
Rows scheduling_kinds();
Rows storage_kinds();
Rows storagemigration_kinds();

struct Group {
    std::string_view name;  // "apps", "" for core
    Rows rows;
};
const std::vector<Group>& groups();

}  // namespace kinds
