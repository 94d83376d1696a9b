#pragma once
// Impersonation: a request that is made as somebody else (kubectl --as). API loop.

#include "apiserver/auth/authorizer.h"
#include "net/http.h"

namespace apiserver {

struct Impersonated {
    User user;
    std::string constraint = {};  // the verb that allowed it, unless that was `impersonate`
};

bool has_impersonation(const net::Headers& headers);

// The user that `request` acts as: `user`, or the one that its Impersonate-* headers name. That
// needs either the verb `impersonate` on each part of the identity, or `impersonate:MODE` on them
// and `impersonate-on:MODE:VERB` on the request. Forbidden names what is missing for the former.
// BadRequest if the headers have groups, a UID or extra fields without a user.
base::Result<Impersonated> impersonate(AccessChecks& checks, const User& user,
                                       const AccessRequest& request, const net::Headers& headers);

// Counts the final result of impersonate() in the metrics.
void record_impersonation(const base::Result<Impersonated>& result, std::chrono::nanoseconds time);

}  // namespace apiserver
