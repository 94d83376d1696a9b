#include "apiserver/auth/reviews.h"

#include "api/codec/json.h"
#include "api/proto/authentication_v1.pb.h"
#include "api/proto/authorization_v1.pb.h"
#include "api/proto/rbac_v1.pb.h"
#include "api/selector.h"
#include "api/status.h"
#include "api/kinds/kind.h"

namespace apiserver {

namespace authorization = api::authorization;

bool is_review(const api::ResourceInfo& resource) {
    return resource.kind.ends_with("Review") &&
           (resource.group == "authorization.k8s.io" || resource.group == "authentication.k8s.io");
}

namespace {

template <class Spec>
AccessRequest asked(const Spec& spec) {
    AccessRequest out;
    if (spec.has_nonresourceattributes()) {
        out.is_resource = false;
        out.verb = spec.nonresourceattributes().verb();
        out.path = spec.nonresourceattributes().path();
        return out;
    }
    const auto& r = spec.resourceattributes();
    out.verb = r.verb();
    out.api_group = r.group();
    if (!r.version().empty()) out.api_version = r.version();
    out.resource = r.resource();
    out.subresource = r.subresource();
    out.name = r.name();
    out.namespace_name = r.namespace_();
    out.field_selector = r.fieldselector().rawselector();
    out.label_selector = r.labelselector().rawselector();
    // One that is not understood is left out, which only makes the request broader.
    for (const auto& one : r.fieldselector().requirements())
        if ((one.operator_() == "In" || one.operator_() == "NotIn") && one.values_size() == 1)
            out.field_requirements.push_back({one.key(), one.operator_(), {one.values(0)}});
    for (const auto& one : r.labelselector().requirements()) {
        api::meta::LabelSelector alone;
        *alone.add_matchexpressions() = one;
        if (api::LabelSelector::from(alone))
            out.label_requirements.push_back(
                {one.key(), one.operator_(), {one.values().begin(), one.values().end()}});
    }
    return out;
}

template <class Review>
base::Awaitable<void> judge(const Authorizer& authorizer, User user, Review* review) {
    const auto decision = co_await authorizer.authorize(std::move(user), asked(review->spec()));
    review->clear_status();
    review->mutable_status()->set_allowed(decision.allowed);
    if (!decision.reason.empty()) review->mutable_status()->set_reason(decision.reason);
    if (decision.denied) review->mutable_status()->set_denied(true);
    if (!decision.error.empty()) review->mutable_status()->set_evaluationerror(decision.error);
}

template <class Spec>
User user_of(const Spec& spec) {
    User out{spec.user(), spec.uid(), {}};
    for (const auto& g : spec.groups())
        out.groups.push_back(g);
    for (const auto& [key, values] : spec.extra())
        out.extra[key].assign(values.items().begin(), values.items().end());
    return out;
}

void tell_user(const User& user, api::authentication::UserInfo* info) {
    info->set_username(user.name);
    if (!user.uid.empty()) info->set_uid(user.uid);
    info->mutable_groups()->Assign(user.groups.begin(), user.groups.end());
    for (const auto& [key, values] : user.extra)
        (*info->mutable_extra())[key].mutable_items()->Assign(values.begin(), values.end());
}

base::Task<void> token_review(Authenticate authenticate, api::authentication::TokenReview* review) {
    const auto& spec = review->spec();
    if (spec.token().empty())
        co_return api::bad_request("token is required for TokenReview in authentication");
    std::vector<std::string> audiences(spec.audiences().begin(), spec.audiences().end());
    auto found = co_await authenticate(spec.token(), std::move(audiences));
    // Overload says nothing about the token, and callers cache the result.
    if (!found && found.error().code == base::Code::kResourceExhausted) co_return found.error();
    auto* status = review->mutable_status();
    status->Clear();
    if (found) {
        status->set_authenticated(true);
        tell_user(found->user, status->mutable_user());
        status->mutable_audiences()->Assign(found->audiences.begin(), found->audiences.end());
    } else {
        status->set_error("[invalid bearer token, " + found.error().message + "]");
    }
    co_return base::Status();
}

void rules_review(const Authorizer& authorizer, const User& user,
                  authorization::SelfSubjectRulesReview* review) {
    auto* status = review->mutable_status();
    auto add = [&](const api::rbac::PolicyRule& rule) {
        if (!rule.nonresourceurls().empty()) {
            auto* out = status->add_nonresourcerules();
            *out->mutable_verbs() = rule.verbs();
            *out->mutable_nonresourceurls() = rule.nonresourceurls();
            return;
        }
        auto* out = status->add_resourcerules();
        *out->mutable_verbs() = rule.verbs();
        *out->mutable_apigroups() = rule.apigroups();
        *out->mutable_resources() = rule.resources();
        *out->mutable_resourcenames() = rule.resourcenames();
    };
    if (user.in_group(kMastersGroup) || authorizer.has(AuthorizerStep::Type::kAlwaysAllow)) {
        api::rbac::PolicyRule all;
        all.add_verbs("*");
        all.add_apigroups("*");
        all.add_resources("*");
        add(all);
        api::rbac::PolicyRule paths;
        paths.add_verbs("*");
        paths.add_nonresourceurls("*");
        add(paths);
    }
    status->set_incomplete(authorizer.has(AuthorizerStep::Type::kWebhook));
    if (status->incomplete())
        status->set_evaluationerror("webhook authorizer does not support user rule resolution");
    if (!authorizer.has(AuthorizerStep::Type::kRbac)) return;
    for (const auto& role : authorizer.rbac().roles_for(user, review->spec().namespace_())) {
        const auto* d = role->GetDescriptor();
        const auto& rules = d == api::rbac::ClusterRole::descriptor()
                                ? api::as<api::rbac::ClusterRole>(*role).rules()
                                : api::as<api::rbac::Role>(*role).rules();
        for (const auto& rule : rules)
            add(rule);
    }
}

}  // namespace

base::Task<api::ObjectPtr> answer_review(const Authorizer& authorizer, Authenticate authenticate,
                                         const api::ResourceInfo* resource, User user,
                                         std::shared_ptr<api::Message> review) {
    if (auto errors = kinds::validate_create(*resource, *review); !errors.empty())
        co_return api::invalid(api::TypeMeta{resource->api_version(), ""}, "", errors);
    const std::string_view kind = resource->kind;
    auto* message = review.get();
    if (kind == "SelfSubjectAccessReview") {
        co_await judge(authorizer, user,
                       static_cast<authorization::SelfSubjectAccessReview*>(message));
    } else if (kind == "SubjectAccessReview") {
        auto* asked = static_cast<authorization::SubjectAccessReview*>(message);
        co_await judge(authorizer, user_of(asked->spec()), asked);
    } else if (kind == "LocalSubjectAccessReview") {
        auto* asked = static_cast<authorization::LocalSubjectAccessReview*>(message);
        co_await judge(authorizer, user_of(asked->spec()), asked);
    } else if (kind == "SelfSubjectRulesReview") {
        auto* asked = static_cast<authorization::SelfSubjectRulesReview*>(message);
        if (asked->spec().namespace_().empty())
            co_return api::bad_request("no namespace on request");
        rules_review(authorizer, user, asked);
    } else if (kind == "SelfSubjectReview") {
        tell_user(user, static_cast<api::authentication::SelfSubjectReview*>(message)
                            ->mutable_status()
                            ->mutable_userinfo());
    } else {
        auto* asked = static_cast<api::authentication::TokenReview*>(message);
        CO_TRY_VOID(co_await token_review(std::move(authenticate), asked));
    }
    co_return api::ObjectPtr(std::move(review));
}

}  // namespace apiserver
