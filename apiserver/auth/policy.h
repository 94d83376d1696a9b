#pragma once
// The roles and bindings that every cluster has, as kube-apiserver's RBAC makes them. Pure.

#include <memory>
#include <vector>

#include "api/object.h"

namespace k8s::io::api::rbac::v1 {
class ClusterRole;
class ClusterRoleBinding;
class PolicyRule;
}  // namespace k8s::io::api::rbac::v1

namespace apiserver {

// ClusterRoles, Roles, and their bindings, complete but for what the registry adds. `admin`, `edit`
// and `view` have the rules of the roles that they collect, and come after them.
std::vector<std::shared_ptr<api::Message>> bootstrap_policy();

// What every node may do; those of the role system:node.
const std::vector<api::rbac::PolicyRule>& node_rules();

// Brings a role or binding of an earlier start up to `wanted`, its form in bootstrap_policy(): adds
// what is missing and, if `is_upgrade`, removes what the first release granted too widely. Additions
// by users stay. False if nothing changes, also where the annotation
// rbac.authorization.kubernetes.io/autoupdate is "false".
bool update_policy(api::Message* stored, const api::Message& wanted, bool is_upgrade);
// Rules that somebody added to `admin`, `edit` or `view` of the first release become rules of
// `part`, a role that it collects: an aggregated role has none of its own.
void keep_added_rules(const api::Message& stored, api::Message* part);

}  // namespace apiserver
