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

inline constexpr const char* kAutoUpdateKey = "rbac.authorization.kubernetes.io/autoupdate";

// ClusterRoles, Roles, and their bindings, complete but for what the registry adds. `admin`, `edit`
// and `view` have the rules of the roles that they collect, and come after them.
std::vector<std::shared_ptr<api::Message>> bootstrap_policy();

// What every node may do; those of the role system:node.
const std::vector<api::rbac::PolicyRule>& node_rules();

// Brings a role or binding of an earlier start up to `wanted`, its form in bootstrap_policy(): adds
// what is missing and, if `is_upgrade`, applies the migrations of data format 1. Additions
// by users stay. False if nothing changes, also where the annotation kAutoUpdateKey is "false".
bool update_policy(api::Message* stored, const api::Message& wanted, bool is_upgrade);

}  // namespace apiserver
