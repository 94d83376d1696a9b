#include "apiserver/auth/authorizer.h"

#include "api/status.h"

namespace apiserver {

base::Status Authorizer::status_of(const AccessDecision& decision, const User& user,
                                   const AccessRequest& request) {
    if (decision.allowed) return {};
    std::string why = denial_message(user, request);
    if (!decision.reason.empty()) why += ": " + decision.reason;
    if (!request.is_resource) return api::forbidden("", "", why);
    const std::string qualified =
        request.api_group.empty() ? request.resource : request.resource + "." + request.api_group;
    return api::forbidden(qualified, request.name, why);
}

}  // namespace apiserver
