#pragma once
// RBAC: may this user do that? Follows roles and bindings in the watch cache, so that a change
// counts at once. API loop. Source: rbac.authorization.k8s.io/v1.

#include <string>
#include <string_view>
#include <vector>

#include "apiserver/auth/grants.h"
#include "apiserver/request/user.h"
#include "apiserver/cache/object_cache.h"
#include "apiserver/request/request_info.h"

namespace k8s::io::api::rbac::v1 {
class PolicyRule;
}  // namespace k8s::io::api::rbac::v1

namespace apiserver {

// One condition of a selector, with its operator as a SubjectAccessReview spells it.
struct SelectorRequirement {
    std::string key;
    std::string op;
    std::vector<std::string> values;

    auto operator<=>(const SelectorRequirement&) const = default;
};

// What is asked for: a verb on a resource, or on a path outside of the resources.
struct AccessRequest {
    std::string verb;
    bool is_resource = true;
    std::string api_group;
    std::string resource;
    std::string subresource;
    std::string name;
    std::string namespace_name;
    std::string path;
    // Of lists and watches: what of an object's fields is asked for, as in the query.
    std::string field_selector;
    // Only webhooks look at these.
    std::string label_selector = {};
    std::string api_version = "*";
    // A review may give these instead of the selectors' texts. Each field has exactly one value.
    std::vector<SelectorRequirement> field_requirements = {};
    std::vector<SelectorRequirement> label_requirements = {};

    auto operator<=>(const AccessRequest&) const = default;
};

struct AccessDecision {
    bool allowed = false;
    std::string reason;      // which binding allowed it, or what is against it; may be empty
    bool denied = false;     // explicitly, so that later authorizers were not asked
    std::string error = {};  // why an authorizer failed
};

bool rule_allows(const api::rbac::PolicyRule& rule, const AccessRequest& request);

class RbacAuthorizer {
  public:
    explicit RbacAuthorizer(CacheSet& caches);

    // Members of system:masters may do everything.
    AccessDecision authorize(const User& user, const AccessRequest& request) const;
    // All rules that hold for the user in a namespace (SelfSubjectRulesReview).
    std::vector<api::ObjectPtr> roles_for(const User& user, std::string_view namespace_name) const;
    // Whether the user may write this role or binding over `old` (or null): nobody gives away what
    // he may not do himself, unless he has the verb `escalate` or `bind`. Other objects pass.
    // Forbidden; NotFound for a binding to a role that is not there.
    // `is_allowed` decides about those two verbs.
    base::Status confirm_no_escalation(
        const User& user, const api::Message& object, const api::Message* old,
        const std::function<bool(const AccessRequest&)>& is_allowed) const;

  private:
    api::ObjectPtr find_role(std::string_view kind, std::string_view name,
                             std::string_view namespace_name) const;
    template <class Visit>
    void visit_roles(const User& user, std::string_view namespace_name, Visit visit) const;

    // Brought up to date when they are asked.
    mutable Grants cluster_grants_;
    mutable Grants grants_;
    mutable Roles cluster_roles_;
    mutable Roles roles_;
};

// `User "x" cannot list resource "pods" in API group "" in the namespace "default"`: why a 403 is
// one.
std::string denial_message(const User& user, const AccessRequest& request);

// What the request asks for, as the authorizer wants to know it.
AccessRequest access_request(const RequestInfo& info);

}  // namespace apiserver
