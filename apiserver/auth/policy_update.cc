// Roles and bindings that an earlier start made.

#include <algorithm>

#include "api/proto/rbac_v1.pb.h"
#include "api/util.h"
#include "apiserver/auth/migrations.h"
#include "apiserver/auth/policy.h"

namespace apiserver {

namespace rbac = api::rbac;

namespace {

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

bool update_role(rbac::ClusterRole* role, const rbac::ClusterRole& wanted, bool first) {
    bool changed = false;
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

}  // namespace

bool update_policy(api::Message* stored, const api::Message& wanted, bool is_upgrade) {
    if (api::annotation(*stored, kAutoUpdateKey) == "false") return false;
    const bool first = is_upgrade && needs_migration(*stored);
    bool changed = first && migrate_grants(stored);
    changed = migrate_subjects(stored) || changed;
    const auto& m = api::meta_of(wanted);
    changed = add_missing(m.labels(), api::mutable_meta(stored)->mutable_labels()) || changed;
    changed =
        add_missing(m.annotations(), api::mutable_meta(stored)->mutable_annotations()) || changed;
    const auto* type = wanted.GetDescriptor();
    if (type == rbac::ClusterRole::descriptor())
        return update_role(static_cast<rbac::ClusterRole*>(stored),
                           api::as<rbac::ClusterRole>(wanted), first) ||
               changed;
    if (type == rbac::ClusterRoleBinding::descriptor())
        return add_missing_items(
                   api::as<rbac::ClusterRoleBinding>(wanted).subjects(),
                   static_cast<rbac::ClusterRoleBinding*>(stored)->mutable_subjects()) ||
               changed;
    if (type == rbac::Role::descriptor())
        return add_missing_items(api::as<rbac::Role>(wanted).rules(),
                                 static_cast<rbac::Role*>(stored)->mutable_rules()) ||
               changed;
    return add_missing_items(api::as<rbac::RoleBinding>(wanted).subjects(),
                             static_cast<rbac::RoleBinding*>(stored)->mutable_subjects()) ||
           changed;
}

}  // namespace apiserver
