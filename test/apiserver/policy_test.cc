// The roles that come with the server, and those of a cluster that the first release began.

#include "apiserver/auth/policy.h"

#include <gtest/gtest.h>

#include "api/codec/json.h"
#include "api/codec/yaml.h"
#include "api/proto/rbac_v1.pb.h"
#include "apiserver/auth/migrations.h"
#include "apiserver/auth/rbac.h"

namespace apiserver {
namespace {

namespace rbac = api::rbac;

std::shared_ptr<api::Message> part(std::string_view kind, std::string_view name) {
    for (const auto& object : bootstrap_policy())
        if (object->GetDescriptor()->name() == kind && api::meta_of(*object).name() == name)
            return object;
    ADD_FAILURE() << "there is no " << kind << " " << name;
    return nullptr;
}

rbac::ClusterRole role(const std::string& yaml) {
    rbac::ClusterRole out;
    EXPECT_TRUE(api::from_value(api::parse_yaml(yaml).value(), &out)) << yaml;
    return out;
}

// "verb resource/subresource.group"
bool allows(const api::Message& object, const std::string& verb, const std::string& resource,
            const std::string& group = "") {
    AccessRequest request;
    request.verb = verb;
    request.api_group = group;
    request.resource = resource.substr(0, resource.find('/'));
    if (resource.find('/') != resource.npos)
        request.subresource = resource.substr(resource.find('/') + 1);
    const auto& rules = api::as<rbac::ClusterRole>(object).rules();
    return std::any_of(rules.begin(), rules.end(),
                       [&](const auto& rule) { return rule_allows(rule, request); });
}

TEST(Policy, EachUserFacingRoleHasWhatItCollects) {
    const auto admin = part("ClusterRole", "admin");
    const auto edit = part("ClusterRole", "edit");
    const auto view = part("ClusterRole", "view");
    for (const auto& r : {admin, edit, view}) {
        EXPECT_TRUE(allows(*r, "list", "pods"));
        EXPECT_TRUE(allows(*r, "get", "resourcequotas"));
        for (const char* kept : {"namespaces", "resourcequotas", "limitranges", "pods/status",
                                 "endpoints", "nodes", "persistentvolumes"})
            EXPECT_FALSE(allows(*r, "update", kept)) << kept;
        EXPECT_FALSE(allows(*r, "update", "endpointslices", "discovery.k8s.io"));
    }
    EXPECT_TRUE(allows(*admin, "create", "roles", "rbac.authorization.k8s.io"));
    EXPECT_FALSE(allows(*edit, "create", "roles", "rbac.authorization.k8s.io"));
    EXPECT_TRUE(allows(*edit, "get", "secrets"));
    EXPECT_FALSE(allows(*view, "get", "secrets"));
}

constexpr const char* kFirstAdmin = R"(
metadata: {name: admin, labels: {kubernetes.io/bootstrapping: rbac-defaults}}
rules:
- {apiGroups: ["", apps, autoscaling, batch, policy, networking.k8s.io, discovery.k8s.io, coordination.k8s.io], resources: ["*"], verbs: [create, delete, deletecollection, get, list, patch, update, watch]}
- {apiGroups: [rbac.authorization.k8s.io], resources: [roles, rolebindings], verbs: [create, delete, deletecollection, get, list, patch, update, watch]}
- {apiGroups: [authorization.k8s.io], resources: [localsubjectaccessreviews], verbs: [create]}
- {apiGroups: [""], resources: [serviceaccounts], verbs: [impersonate]}
- {apiGroups: [example.com], resources: [widgets], verbs: [get]}
)";

TEST(Policy, RolesOfTheFirstReleaseLoseWhatTheyGrantedTooMuch) {
    auto admin = role(kFirstAdmin);
    EXPECT_TRUE(allows(admin, "delete", "namespaces"));
    const auto wanted = part("ClusterRole", "admin");
    EXPECT_TRUE(update_policy(&admin, *wanted, true));
    EXPECT_FALSE(allows(admin, "delete", "namespaces"));
    EXPECT_TRUE(allows(admin, "delete", "pods"));
    EXPECT_TRUE(admin.has_aggregationrule());
    // That is all there is to do.
    EXPECT_FALSE(update_policy(&admin, *wanted, true));

    // What somebody added himself is collected from now on.
    const auto collected = part("ClusterRole", "system:aggregate-to-admin");
    migrate_added_rules(role(kFirstAdmin), collected.get());
    EXPECT_TRUE(allows(*collected, "get", "widgets", "example.com"));
    EXPECT_FALSE(allows(*collected, "delete", "namespaces"));
}

TEST(Policy, NodesAreNoLongerBoundToTheirRole) {
    rbac::ClusterRoleBinding binding;
    binding.mutable_metadata()->set_name("system:node");
    binding.mutable_roleref()->set_name("system:node");
    for (const char* group : {"system:nodes", "mine"}) {
        binding.add_subjects()->set_kind("Group");
        binding.mutable_subjects(binding.subjects_size() - 1)->set_name(group);
    }
    EXPECT_TRUE(update_policy(&binding, *part("ClusterRoleBinding", "system:node"), true));
    ASSERT_EQ(binding.subjects_size(), 1);
    EXPECT_EQ(binding.subjects(0).name(), "mine");
}

TEST(Policy, WhoWantsToKeepARoleAsItIsSaysSo) {
    auto viewer = role(
        "metadata: {name: 'system:discovery', annotations: "
        "{rbac.authorization.kubernetes.io/autoupdate: 'false'}}");
    EXPECT_FALSE(update_policy(&viewer, *part("ClusterRole", "system:discovery"), true));
    EXPECT_TRUE(viewer.rules().empty());
}

}  // namespace
}  // namespace apiserver
