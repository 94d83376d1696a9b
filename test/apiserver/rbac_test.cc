#include "apiserver/auth/rbac.h"

#include <gtest/gtest.h>

#include "api/codec/envelope.h"
#include "api/codec/json.h"
#include "api/codec/yaml.h"
#include "api/status.h"
#include "fake_store.h"

namespace apiserver {
namespace {

class RbacTest : public testing::Test {
  protected:
    static api::ObjectPtr object(const std::string& yaml) {
        const auto value = api::parse_yaml(yaml).value();
        const auto& kind = value.as_object().at("kind").as_string();
        const auto* resource = api::find_kind("rbac.authorization.k8s.io/v1", kind);
        std::unique_ptr<api::Message> out(resource->prototype().New());
        EXPECT_TRUE(api::from_value(value, out.get(), nullptr, nullptr)) << yaml;
        return out;
    }
    void have(const std::string& yaml) {
        const auto o = object(yaml);
        const std::string kind(o->GetDescriptor()->name());
        const auto& resource = *api::find_kind("rbac.authorization.k8s.io/v1", kind);
        const auto& m = api::meta_of(*o);
        caches_.of(resource).load(
            Cached::make(resource, resource.storage_key(m.namespace_(), m.name()), 1,
                         api::encode_envelope({resource.api_version(), kind}, *o)));
        caches_.of(resource).reset_subscribers();
    }
    // Why bob may not write it; "" when he may.
    std::string refusal(const std::string& yaml, const std::string& old = "") {
        const auto before = old.empty() ? nullptr : object(old);
        const auto judged = rbac_.confirm_no_escalation(
            bob_, *object(yaml), before.get(),
            [&](const auto& r) { return rbac_.authorize(bob_, r).allowed; });
        return judged ? "" : judged.error().message;
    }

    base::Loop loop_{"test"};
    FakeStore store_;
    CacheSet caches_{loop_, store_};
    RbacAuthorizer rbac_{caches_};
    const User bob_{"bob", "", {}};
};

constexpr const char* kReader =
    "{kind: ClusterRole, metadata: {name: reader}, rules: [{apiGroups: [''], resources: [pods, "
    "pods/log], verbs: [get, list]}]}";
constexpr const char* kWriter =
    "{kind: ClusterRole, metadata: {name: writer}, rules: [{apiGroups: [''], resources: ['*'], "
    "verbs: ['*']}]}";

std::string binding(const std::string& role, const std::string& rest = "") {
    return "{kind: RoleBinding, metadata: {name: b, namespace: 'n'" + rest +
           "}, subjects: [{kind: User, name: bob}], roleRef: {kind: ClusterRole, name: " + role +
           "}}";
}

TEST_F(RbacTest, NobodyGivesAwayMoreThanHeHas) {
    have(kReader);
    have(kWriter);
    have(binding("reader"));
    const std::string role = "{kind: Role, metadata: {name: r, namespace: 'n'}, rules: [";
    EXPECT_EQ(refusal(role + "{apiGroups: [''], resources: [pods/log], verbs: [get]}]}"), "");
    EXPECT_EQ(refusal(role + "{apiGroups: [''], resources: [pods], resourceNames: [a], verbs: "
                             "[get]}]}"),
              "");
    EXPECT_EQ(refusal(role + "{apiGroups: [''], resources: [pods, secrets], verbs: [get]}]}"),
              "roles.rbac.authorization.k8s.io \"r\" is forbidden: user \"bob\" (groups=[]) is "
              "attempting to grant RBAC permissions not currently held:\n"
              "{APIGroups:[\"\"], Resources:[\"secrets\"], Verbs:[\"get\"]}");
    EXPECT_NE(refusal(role + "{apiGroups: [''], resources: [pods], verbs: ['*']}]}"), "");
    EXPECT_NE(refusal(role + "{apiGroups: ['*'], resources: [pods], verbs: [get]}]}"), "");
    EXPECT_NE(refusal(role + "{nonResourceURLs: [/metrics], verbs: [get]}]}"), "");
    // What holds in a namespace does not hold in the cluster.
    EXPECT_NE(refusal(kReader), "");

    EXPECT_EQ(refusal(binding("reader")), "");
    EXPECT_NE(refusal(binding("writer")), "");
    EXPECT_EQ(refusal(binding("nothing")),
              "clusterroles.rbac.authorization.k8s.io \"nothing\" not found");
    // Only the garbage collector's fields may be changed on what grants more.
    EXPECT_EQ(refusal(binding("writer", ", finalizers: [a/b]"), binding("writer")), "");
    EXPECT_NE(refusal(binding("writer", ", labels: {a: b}"), binding("writer")), "");
}

TEST_F(RbacTest, AnEmptyResourceNameDoesNotCoverAllNames) {
    const std::string rule = "rules: [{apiGroups: [''], resources: [secrets], verbs: [get]";
    have("{kind: ClusterRole, metadata: {name: narrow}, " + rule + ", resourceNames: ['']}]}");
    have(binding("narrow"));
    const std::string role = "{kind: Role, metadata: {name: r, namespace: 'n'}, " + rule;
    EXPECT_NE(refusal(role + "}]}"), "");
    EXPECT_EQ(refusal(role + ", resourceNames: ['']}]}"), "");
}

TEST_F(RbacTest, WhoMayBindOrEscalateNeedsNotHaveIt) {
    have(kWriter);
    have(
        "{kind: ClusterRole, metadata: {name: giver}, rules: [{apiGroups: "
        "[rbac.authorization.k8s.io], resources: [clusterroles], resourceNames: [writer], verbs: "
        "[bind]}, {apiGroups: [rbac.authorization.k8s.io], resources: [roles], verbs: "
        "[escalate]}]}");
    have(binding("giver"));
    EXPECT_EQ(refusal(binding("writer")), "");
    EXPECT_NE(refusal(binding("cluster-admin")), "");
    EXPECT_EQ(
        refusal("{kind: Role, metadata: {name: r, namespace: 'n'}, rules: [{apiGroups: ['*'], "
                "resources: ['*'], verbs: ['*']}]}"),
        "");
}

TEST_F(RbacTest, OnlyWhoMayEverythingMakesARoleThatCollectsOthers) {
    have(kReader);
    have(binding("reader"));
    const std::string collector =
        "{kind: ClusterRole, metadata: {name: all}, aggregationRule: {clusterRoleSelectors: "
        "[{matchLabels: {a: b}}]}}";
    EXPECT_EQ(
        refusal(collector),
        "clusterroles.rbac.authorization.k8s.io \"all\" is forbidden: must have cluster-admin "
        "privileges to use the aggregationRule");
}

TEST_F(RbacTest, ARuleWithBillionsOfCombinationsMustBeHeldWhole) {
    have(kWriter);
    have(binding("writer"));
    std::string many;
    for (int i = 0; i < 2000; ++i)
        many += "a" + std::to_string(i) + ", ";
    const auto role = [&many](const std::string& groups) {
        return "{kind: Role, metadata: {name: r, namespace: 'n'}, rules: [{apiGroups: [" + groups +
               "], resources: [" + many + "], verbs: [" + many + "]}]}";
    };
    EXPECT_EQ(refusal(role("''")), "");
    EXPECT_TRUE(refusal(role("'', apps")).ends_with("too many rule combinations to check"));
}

}  // namespace
}  // namespace apiserver
