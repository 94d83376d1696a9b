#include "apiserver/auth/migrations.h"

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

// The rules of these roles in data format 1.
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

// It has no rules if the role has not changed since.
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

template <class List, class Predicate>
bool erase_items(List* list, const Predicate& is_erased) {
    const auto kept = std::remove_if(list->begin(), list->end(), is_erased);
    const bool changed = kept != list->end();
    list->erase(kept, list->end());
    return changed;
}

bool erase_repeats(google::protobuf::RepeatedPtrField<rbac::Subject>* subjects) {
    std::vector<rbac::Subject> seen;
    return erase_items(subjects, [&seen](const rbac::Subject& subject) {
        if (std::ranges::any_of(seen, [&](const auto& s) { return api::same(s, subject); }))
            return true;
        seen.push_back(subject);
        return false;
    });
}

}  // namespace

bool needs_migration(const api::Message& stored) {
    return api::annotation(stored, kAutoUpdateKey).empty();
}

bool migrate_grants(api::Message* stored) {
    const std::string& name = api::meta_of(*stored).name();
    if (auto* role = dynamic_cast<rbac::ClusterRole*>(stored)) {
        const auto released = first_release(name);
        return erase_items(role->mutable_rules(),
                           [&](const auto& rule) { return has_rule(released, rule); });
    }
    auto* binding = dynamic_cast<rbac::ClusterRoleBinding*>(stored);
    return binding != nullptr && name == "system:node" &&
           erase_items(binding->mutable_subjects(), [](const auto& subject) {
               return subject.kind() == "Group" && subject.name() == "system:nodes";
           });
}

void migrate_added_rules(const api::Message& stored, api::Message* part) {
    if (!needs_migration(stored)) return;
    const auto& role = api::as<rbac::ClusterRole>(stored);
    const auto released = first_release(role.metadata().name());
    auto& target = dynamic_cast<rbac::ClusterRole&>(*part);
    for (const auto& rule : role.rules())
        if (!has_rule(released, rule) && !has_rule(target, rule)) *target.add_rules() = rule;
}

bool migrate_subjects(api::Message* stored) {
    if (auto* binding = dynamic_cast<rbac::ClusterRoleBinding*>(stored))
        return erase_repeats(binding->mutable_subjects());
    auto* binding = dynamic_cast<rbac::RoleBinding*>(stored);
    return binding != nullptr && erase_repeats(binding->mutable_subjects());
}

}  // namespace apiserver
