// Roles and bindings that an earlier start made.

#include <algorithm>

#include "api/codec/json.h"
#include "api/codec/yaml.h"
#include "api/proto/rbac_v1.pb.h"
#include "api/util.h"
#include "apiserver/auth/policy.h"
#include "base/check.h"

namespace apiserver {

namespace rbac = api::rbac;

namespace {

constexpr const char* kAutoUpdate = "rbac.authorization.kubernetes.io/autoupdate";

// What the first release gave these roles. They had no annotation, and were no aggregated ones.
constexpr const char* kFirstRelease = R"(
view:
- {apiGroups: [""], resources: [configmaps, endpoints, events, limitranges, namespaces, namespaces/status, persistentvolumeclaims, persistentvolumeclaims/status, pods, pods/log, pods/status, replicationcontrollers, replicationcontrollers/scale, replicationcontrollers/status, resourcequotas, resourcequotas/status, serviceaccounts, services, services/status, bindings], verbs: [get, list, watch]}
- {apiGroups: [apps], resources: ["*"], verbs: [get, list, watch]}
- {apiGroups: [autoscaling, batch, policy, discovery.k8s.io, networking.k8s.io], resources: ["*"], verbs: [get, list, watch]}
edit:
- {apiGroups: [""], resources: [configmaps, endpoints, events, persistentvolumeclaims, pods, pods/attach, pods/eviction, pods/exec, pods/log, pods/portforward, pods/proxy, pods/status, replicationcontrollers, replicationcontrollers/scale, secrets, serviceaccounts, services, services/proxy], verbs: [create, delete, deletecollection, get, list, patch, update, watch]}
- {apiGroups: [""], resources: [limitranges, namespaces, resourcequotas], verbs: [get, list, watch]}
- {apiGroups: [apps, autoscaling, batch, policy, networking.k8s.io], resources: ["*"], verbs: [create, delete, deletecollection, get, list, patch, update, watch]}
- {apiGroups: [discovery.k8s.io], resources: ["*"], verbs: [get, list, watch]}
- {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [create, delete, deletecollection, get, list, patch, update, watch]}
- {apiGroups: [""], resources: [serviceaccounts/token], verbs: [create]}
- {apiGroups: [""], resources: [serviceaccounts], verbs: [impersonate]}
admin:
- {apiGroups: ["", apps, autoscaling, batch, policy, networking.k8s.io, discovery.k8s.io, coordination.k8s.io], resources: ["*"], verbs: [create, delete, deletecollection, get, list, patch, update, watch]}
- {apiGroups: [rbac.authorization.k8s.io], resources: [roles, rolebindings], verbs: [create, delete, deletecollection, get, list, patch, update, watch]}
- {apiGroups: [authorization.k8s.io], resources: [localsubjectaccessreviews], verbs: [create]}
- {apiGroups: [""], resources: [serviceaccounts], verbs: [impersonate]}
system:node:
- {apiGroups: [""], resources: [nodes], verbs: [create, get, list, watch, update, patch]}
- {apiGroups: [""], resources: [nodes/status], verbs: [patch, update]}
- {apiGroups: [""], resources: [pods], verbs: [get, list, watch, create, delete]}
- {apiGroups: [""], resources: [pods/status], verbs: [patch, update]}
- {apiGroups: [""], resources: [pods/eviction], verbs: [create]}
- {apiGroups: [""], resources: [services, configmaps, secrets, persistentvolumeclaims, persistentvolumes, endpoints], verbs: [get, list, watch]}
- {apiGroups: ["", events.k8s.io], resources: [events], verbs: [create, patch, update]}
- {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [create, get, update, patch, delete]}
- {apiGroups: [storage.k8s.io], resources: [csidrivers, csinodes, volumeattachments], verbs: [get, list, watch, create, update, patch, delete]}
- {apiGroups: [node.k8s.io], resources: [runtimeclasses], verbs: [get, list, watch]}
- {apiGroups: [""], resources: [serviceaccounts/token], verbs: [create]}
- {apiGroups: [authentication.k8s.io], resources: [tokenreviews], verbs: [create]}
- {apiGroups: [authorization.k8s.io], resources: [localsubjectaccessreviews, subjectaccessreviews], verbs: [create]}
system:kube-scheduler:
- {apiGroups: [""], resources: [pods, nodes, namespaces, services, replicationcontrollers, persistentvolumes, persistentvolumeclaims], verbs: [get, list, watch]}
- {apiGroups: [""], resources: [pods], verbs: [delete]}
- {apiGroups: [""], resources: [pods/binding, bindings], verbs: [create]}
- {apiGroups: [""], resources: [pods/status], verbs: [patch, update]}
- {apiGroups: ["", events.k8s.io], resources: [events], verbs: [create, patch, update]}
- {apiGroups: [apps, policy, storage.k8s.io, resource.k8s.io], resources: ["*"], verbs: [get, list, watch]}
- {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [create, get, update]}
system:kube-controller-manager:
- {apiGroups: ["*"], resources: ["*"], verbs: ["*"]}
)";

bool has_rule(const rbac::ClusterRole& role, const rbac::PolicyRule& rule) {
    return std::any_of(role.rules().begin(), role.rules().end(),
                       [&](const auto& have) { return api::same(have, rule); });
}

// The role as the first release made it; one without rules for roles that are as they were.
rbac::ClusterRole first_release(const std::string& name) {
    static const auto* all = [] {
        auto parsed = api::parse_yaml(kFirstRelease);
        CHECK(parsed.has_value(), "the first release's roles are no YAML");
        return new boost::json::value(std::move(*parsed));
    }();
    rbac::ClusterRole out;
    if (const auto* rules = all->as_object().if_contains(name)) {
        const boost::json::value role{{"rules", *rules}};
        CHECK(api::from_value(role, &out).has_value(), "the first release's {} is no role", name);
    }
    return out;
}

bool is_of_first_release(const api::Message& stored) {
    return api::annotation(stored, kAutoUpdate).empty();
}

bool add_missing(const google::protobuf::Map<std::string, std::string>& wanted,
                 google::protobuf::Map<std::string, std::string>* to) {
    bool added = false;
    for (const auto& [key, value] : wanted)
        added = to->insert({key, value}).second || added;
    return added;
}

// Adds those of `wanted` that `list` has not.
template <class List>
bool add_missing_items(const List& wanted, List* list) {
    bool added = false;
    for (const auto& item : wanted) {
        if (std::any_of(list->begin(), list->end(),
                        [&](const auto& have) { return api::same(have, item); }))
            continue;
        *list->Add() = item;
        added = true;
    }
    return added;
}

// Earlier releases repeated the subjects of bindings that kube-apiserver had written.
template <class List>
bool update_subjects(const List& wanted, List* subjects) {
    List unique;
    add_missing_items(*subjects, &unique);
    const bool repeated = unique.size() != subjects->size();
    *subjects = std::move(unique);
    return add_missing_items(wanted, subjects) || repeated;
}

bool update_role(rbac::ClusterRole* role, const rbac::ClusterRole& wanted, bool first) {
    bool changed = false;
    if (first) {
        const auto released = first_release(wanted.metadata().name());
        auto* rules = role->mutable_rules();
        const auto kept = std::remove_if(rules->begin(), rules->end(), [&](const auto& rule) {
            return has_rule(released, rule);
        });
        changed = kept != rules->end();
        rules->erase(kept, rules->end());
    }
    if (wanted.has_aggregationrule())
        changed =
            add_missing_items(wanted.aggregationrule().clusterroleselectors(),
                              role->mutable_aggregationrule()->mutable_clusterroleselectors()) ||
            changed;
    // The rules of an aggregated role are its controller's, once it is one.
    if (first || !wanted.has_aggregationrule())
        changed = add_missing_items(wanted.rules(), role->mutable_rules()) || changed;
    return changed;
}

bool update_binding(rbac::ClusterRoleBinding* binding, const rbac::ClusterRoleBinding& wanted,
                    bool first) {
    bool changed = false;
    if (first && wanted.metadata().name() == "system:node") {
        auto* subjects = binding->mutable_subjects();
        const auto kept = std::remove_if(subjects->begin(), subjects->end(), [](const auto& s) {
            return s.kind() == "Group" && s.name() == "system:nodes";
        });
        changed = kept != subjects->end();
        subjects->erase(kept, subjects->end());
    }
    return update_subjects(wanted.subjects(), binding->mutable_subjects()) || changed;
}

}  // namespace

bool update_policy(api::Message* stored, const api::Message& wanted, bool is_upgrade) {
    if (api::annotation(*stored, kAutoUpdate) == "false") return false;
    const bool first = is_upgrade && is_of_first_release(*stored);
    const auto& m = api::meta_of(wanted);
    bool changed = add_missing(m.labels(), api::mutable_meta(stored)->mutable_labels());
    changed =
        add_missing(m.annotations(), api::mutable_meta(stored)->mutable_annotations()) || changed;
    const auto* type = wanted.GetDescriptor();
    if (type == rbac::ClusterRole::descriptor())
        return update_role(static_cast<rbac::ClusterRole*>(stored),
                           api::as<rbac::ClusterRole>(wanted), first) ||
               changed;
    if (type == rbac::ClusterRoleBinding::descriptor())
        return update_binding(static_cast<rbac::ClusterRoleBinding*>(stored),
                              api::as<rbac::ClusterRoleBinding>(wanted), first) ||
               changed;
    if (type == rbac::Role::descriptor())
        return add_missing_items(api::as<rbac::Role>(wanted).rules(),
                                 static_cast<rbac::Role*>(stored)->mutable_rules()) ||
               changed;
    return update_subjects(api::as<rbac::RoleBinding>(wanted).subjects(),
                           static_cast<rbac::RoleBinding*>(stored)->mutable_subjects()) ||
           changed;
}

void keep_added_rules(const api::Message& stored, api::Message* part) {
    if (!is_of_first_release(stored)) return;
    const auto& role = api::as<rbac::ClusterRole>(stored);
    const auto released = first_release(role.metadata().name());
    for (const auto& rule : role.rules())
        if (!has_rule(released, rule) && !has_rule(api::as<rbac::ClusterRole>(*part), rule))
            *static_cast<rbac::ClusterRole*>(part)->add_rules() = rule;
}

}  // namespace apiserver
