// The group rbac: roles and their bindings.

#include "api/codec/json.h"
#include "api/names.h"
#include "api/proto/rbac_v1.pb.h"
#include "api/util.h"
#include "api/kinds/cells.h"
#include "api/kinds/go_json.h"
#include "api/kinds/groups.h"
#include "api/kinds/shared.h"

namespace kinds {

namespace {

using api::rbac::ClusterRole;
using api::rbac::ClusterRoleBinding;
using api::rbac::PolicyRule;
using api::rbac::Role;
using api::rbac::RoleBinding;
using api::rbac::Subject;
constexpr const char* kGroup = "rbac.authorization.k8s.io";

std::string list_text(const google::protobuf::RepeatedPtrField<std::string>& list) {
    std::string out;
    for (const auto& text : list)
        out += (out.empty() ? "\"" : ",\"") + text + '"';
    return "[" + out + "]";
}

// `is_cluster`: of a ClusterRole.
void check_rule(const PolicyRule& rule, bool is_cluster, const Place& at) {
    if (rule.verbs().empty()) (at / "verbs").required();
    if (!rule.nonresourceurls().empty()) {
        const auto refuse = [&](const char* why) {
            (at / "nonResourceURLs").invalid_json(list_text(rule.nonresourceurls()), why);
        };
        if (!is_cluster) refuse("namespaced rules cannot apply to non-resource URLs");
        if (rule.apigroups_size() + rule.resources_size() + rule.resourcenames_size() > 0)
            refuse("rules cannot apply to both regular resources and non-resource URLs");
        return;
    }
    if (rule.apigroups().empty())
        (at / "apiGroups").required("resource rules must supply at least one api group");
    if (rule.resources().empty())
        (at / "resources").required("resource rules must supply at least one resource");
}

void check_role(const Role& role, const Place& at) {
    for (int i = 0; i < role.rules_size(); ++i)
        check_rule(role.rules(i), false, (at / "rules")[i]);
}

void check_cluster_role(const ClusterRole& role, const Place& at) {
    for (int i = 0; i < role.rules_size(); ++i)
        check_rule(role.rules(i), true, (at / "rules")[i]);
    if (!role.has_aggregationrule()) return;
    const auto& selectors = role.aggregationrule().clusterroleselectors();
    const Place list = at / "aggregationRule" / "clusterRoleSelectors";
    if (selectors.empty())
        list.required("at least one clusterRoleSelector required if aggregationRule is non-nil");
    for (int i = 0; i < selectors.size(); ++i) {
        check_selector(selectors[i], list[i]);
        if (!api::LabelSelector::from(selectors[i]))
            list[i].invalid_json(api::to_json(selectors[i]), "invalid label selector.");
    }
}

void check_role_named(const api::rbac::RoleRef& role, Place::Words kinds, const Place& at) {
    (at / "apiGroup").is_one_of(role.apigroup(), {kGroup});
    (at / "kind").is_one_of(role.kind(), kinds);
    (at / "name").needs(role.name(), api::bad_path_segment);
}

void check_subject(const Subject& subject, bool is_cluster, const Place& at) {
    const Place name = at / "name";
    const Place group = at / "apiGroup";
    name.needs(subject.name());
    if (subject.kind() == "ServiceAccount") {
        if (!subject.name().empty()) name.obeys(subject.name(), api::bad_dns1123_subdomain);
        if (!subject.apigroup().empty()) group.not_supported(subject.apigroup(), {""});
        if (is_cluster && subject.namespace_().empty()) (at / "namespace").required();
    } else if ((at / "kind").is_one_of(subject.kind(), {"ServiceAccount", "User", "Group"})) {
        group.is_one_of(subject.apigroup(), {kGroup});
    }
}

void check_binding(const RoleBinding& binding, const Place& at) {
    check_role_named(binding.roleref(), {"Role", "ClusterRole"}, at / "roleRef");
    for (int i = 0; i < binding.subjects_size(); ++i)
        check_subject(binding.subjects(i), false, (at / "subjects")[i]);
}
void check_cluster_binding(const ClusterRoleBinding& binding, const Place& at) {
    check_role_named(binding.roleref(), {"ClusterRole"}, at / "roleRef");
    for (int i = 0; i < binding.subjects_size(); ++i)
        check_subject(binding.subjects(i), true, (at / "subjects")[i]);
}

// Whoever may change subjects could otherwise give them another role's rights.
template <class Binding>
void role_stands(const Binding& now, const Binding& old, const Place& at) {
    if (!api::same(now.roleref(), old.roleref()))
        (at / "roleRef").invalid_json(go_json(now.roleref()), "field is immutable");
}

template <class Binding>
Cells binding_cells(const Binding& b, const CellContext& c) {
    auto named = [&](std::string_view kind) {
        std::string out;
        for (const auto& s : b.subjects()) {
            if (s.kind() != kind) continue;
            out += (out.empty() ? "" : ", ") +
                   (kind == "ServiceAccount" ? s.namespace_() + "/" + s.name() : s.name());
        }
        return out;
    };
    return {b.metadata().name(), b.roleref().kind() + "/" + b.roleref().name(),
            age_of(b, c),        named("User"),
            named("Group"),      named("ServiceAccount")};
}

void complete_subject(Subject* s) {
    if (s->apigroup().empty() && (s->kind() == "User" || s->kind() == "Group"))
        s->set_apigroup("rbac.authorization.k8s.io");
}

}  // namespace

Rows rbac_kinds() {
    constexpr Facts kFacts{.create_on_update = true, .bad_name = api::bad_path_segment};
    return {
        {"roles", {.facts = kFacts, .check = typed<check_role>}},
        {"clusterroles", {.facts = kFacts, .check = typed<check_cluster_role>}},
        {"rolebindings",
         {.facts = kFacts,
          .check = typed<check_binding>,
          .check_update = typed<role_stands<RoleBinding>>,
          .defaults = {.constants = {{"rbac.v1.RoleRef", "apiGroup", "rbac.authorization.k8s.io"}},
                       .completions = {{"rbac.v1.Subject", typed<complete_subject>}}},
          .cells = typed<binding_cells<RoleBinding>>}},
        {"clusterrolebindings",
         {.facts = kFacts,
          .check = typed<check_cluster_binding>,
          .check_update = typed<role_stands<ClusterRoleBinding>>,
          .cells = typed<binding_cells<ClusterRoleBinding>>}}};
}

}  // namespace kinds
