#pragma once
// Authorizer: who may do what. Nodes are asked about by their relation to what they want;
// everybody, and nodes that this does not allow, by RBAC. API loop.

#include <optional>
#include <string>

#include "apiserver/auth/node_authorizer.h"
#include "apiserver/auth/rbac.h"

namespace apiserver {

class Authorizer {
  public:
    explicit Authorizer(CacheSet& caches) : nodes_(caches), rbac_(caches) {}

    AccessDecision authorize(const User& user, const AccessRequest& request) const {
        const auto node = node_of(user);
        if (!node) return rbac_.authorize(user, request);
        AccessDecision decision = nodes_.authorize(*node, request);
        if (decision.allowed) return decision;
        auto other = rbac_.authorize(user, request);
        return other.allowed ? other : decision;
    }
    // Forbidden, as clients are told it.
    static base::Status status_of(const AccessDecision& decision, const User& user,
                                  const AccessRequest& request);
    base::Status check(const User& user, const AccessRequest& request) const {
        return status_of(authorize(user, request), user, request);
    }

    const RbacAuthorizer& rbac() const { return rbac_; }

  private:
    NodeAuthorizer nodes_;
    RbacAuthorizer rbac_;
};

}  // namespace apiserver
