#include "api/kinds/groups.h"

namespace kinds {

const std::vector<Group>& groups() {
    static const std::vector<Group> all = {
        {"", core_kinds()},
        {"admissionregistration.k8s.io", admissionregistration_kinds()},
        {"apiextensions.k8s.io", apiextensions_kinds()},
        {"apiregistration.k8s.io", apiregistration_kinds()},
        {"apps", apps_kinds()},
        {"authorization.k8s.io", authorization_kinds()},
        {"autoscaling", autoscaling_kinds()},
        {"batch", batch_kinds()},
        {"certificates.k8s.io", certificates_kinds()},
        {"coordination.k8s.io", coordination_kinds()},
        {"discovery.k8s.io", discovery_kinds()},
        {"events.k8s.io", events_kinds()},
        {"flowcontrol.apiserver.k8s.io", flowcontrol_kinds()},
        {"networking.k8s.io", networking_kinds()},
        {"node.k8s.io", node_kinds()},
        {"policy", policy_kinds()},
        {"rbac.authorization.k8s.io", rbac_kinds()},
        {"resource.k8s.io", resource_kinds()},
        {"scheduling.k8s.io", scheduling_kinds()},
        {"storage.k8s.io", storage_kinds()},
        {"storagemigration.k8s.io", storagemigration_kinds()},
    };
    return all;
}

}  // namespace kinds
