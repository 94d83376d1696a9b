#include "apiserver/admission/access.h"

#include "api/service_account.h"
#include "apiserver/auth/authorizer.h"
#include "api/schema/cel/authorizer.h"

namespace apiserver {

namespace {

using api::cel::AccessAnswer;
using api::cel::AccessQuestion;

User user_of(const AccessQuestion& question, const User& writer) {
    if (question.account_name.empty()) return writer;
    User out{api::service_account_user(question.account_namespace, question.account_name), "",
             api::service_account_groups(question.account_namespace)};
    out.groups.emplace_back(kAuthenticatedGroup);
    return out;
}

AccessRequest request_of(const AccessQuestion& q) {
    return {.verb = q.verb,
            .is_resource = q.path.empty(),
            .api_group = q.group,
            .resource = q.resource,
            .subresource = q.subresource,
            .name = q.name,
            .namespace_name = q.namespace_name,
            .path = q.path,
            .field_selector = q.field_selector,
            .label_selector = q.label_selector};
}

}  // namespace

WriteAccess access_of(AccessChecks& checks, const AdmittedWrite& write,
                      const WriteContext& context) {
    const auto judge = std::make_shared<const api::cel::AccessJudge>(
        [&checks, writer = context.user](const AccessQuestion& q) {
            const auto decision = checks.authorize(user_of(q, writer), request_of(q));
            return AccessAnswer{decision.allowed, decision.reason, decision.error};
        });
    AccessQuestion written;
    written.group = write.asked->group;
    written.resource = write.asked->plural;
    written.subresource = write.subresource;
    written.namespace_name = write.request_namespace();
    written.name = write.name;
    return {api::cel::make_authorizer(judge),
            api::cel::make_resource_check(judge, std::move(written))};
}

}  // namespace apiserver
