#include "apiserver/auth/impersonation.h"

#include <gmock/gmock.h>

#include "test/apiserver/object_fixture.h"

namespace apiserver {
namespace {

class ImpersonationTest : public ObjectTest {
  protected:
    ImpersonationTest() {
        have(R"(
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: some}
rules:
- {apiGroups: [""], resources: [users], verbs: [impersonate], resourceNames: [ann, "system:anonymous"]}
- {apiGroups: [""], resources: [groups], verbs: [impersonate], resourceNames: [dev]}
- {apiGroups: [authentication.k8s.io], resources: [uids], verbs: [impersonate], resourceNames: ["7"]}
- {apiGroups: [authentication.k8s.io], resources: [userextras/scopes], verbs: [impersonate], resourceNames: [view]}
)");
        have(R"(
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: accounts, namespace: 'n'}
rules: [{apiGroups: [""], resources: [serviceaccounts], verbs: [impersonate]}]
)");
        have(R"(
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: some}
roleRef: {kind: ClusterRole, name: some}
subjects: [{kind: User, name: bob}]
)");
        have(R"(
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: accounts, namespace: 'n'}
roleRef: {kind: Role, name: accounts}
subjects: [{kind: User, name: bob}]
)");
    }

    // "name uid groups… key=value…", or why not.
    std::string become(const net::Headers& headers) {
        AccessChecks checks(authorizer_);
        const auto result = impersonate(checks, {"bob", "", {"system:authenticated"}}, {}, headers);
        if (!result) return error_of(result);
        const User* user = &result->user;
        std::string out = user->name + " " + user->uid;
        for (const auto& group : user->groups)
            out += " " + group;
        for (const auto& [key, values] : user->extra)
            out += " " + key + "=" + values.at(0);
        return out;
    }

    Authorizer authorizer_{caches_};
};

TEST_F(ImpersonationTest, WithoutHeadersOneIsOneself) {
    EXPECT_EQ(become({{"accept", "x"}}), "bob  system:authenticated");
}

TEST_F(ImpersonationTest, EachThingThatIsNamedMustBeAllowed) {
    EXPECT_EQ(become({{"impersonate-user", "ann"}}), "ann  system:authenticated");
    EXPECT_EQ(become({{"impersonate-user", "ann"},
                      {"impersonate-group", "dev"},
                      {"impersonate-uid", "7"},
                      {"impersonate-extra-scopes", "view"}}),
              "ann 7 dev system:authenticated scopes=view");
    EXPECT_THAT(become({{"impersonate-user", "eve"}}),
                testing::HasSubstr("User \"bob\" cannot impersonate-on:user-info:"));
    for (const auto& [name, value] :
         std::map<std::string, std::string>{{"impersonate-group", "system:masters"},
                                            {"impersonate-uid", "8"},
                                            {"impersonate-extra-scopes", "edit"},
                                            {"impersonate-extra-other", "view"}})
        EXPECT_NE(become({{"impersonate-user", "ann"}, {name, value}}).find("cannot impersonate"),
                  std::string::npos)
            << name;
}

TEST_F(ImpersonationTest, ServiceAccountsAreAskedForInTheirNamespace) {
    EXPECT_EQ(become({{"impersonate-user", "system:serviceaccount:n:a"}}),
              "system:serviceaccount:n:a  system:serviceaccounts system:serviceaccounts:n "
              "system:authenticated");
    EXPECT_THAT(become({{"impersonate-user", "system:serviceaccount:o:a"}}),
                testing::HasSubstr("User \"bob\" cannot impersonate-on:serviceaccount:"));
}

TEST_F(ImpersonationTest, NobodyKnownIsNotAuthenticated) {
    EXPECT_EQ(become({{"impersonate-user", "system:anonymous"}}),
              "system:anonymous  system:unauthenticated");
}

TEST_F(ImpersonationTest, GroupsAloneAreNoUser) {
    EXPECT_NE(become({{"impersonate-group", "dev"}}).find("without impersonating a user"),
              std::string::npos);
}

}  // namespace
}  // namespace apiserver
