#include "apiserver/auth/webhook_authorizer.h"

#include <boost/json.hpp>

#include "api/proto/authorization_v1.pb.h"
#include "api/selector.h"
#include "apiserver/config/config_file.h"
#include "base/conditions.h"
#include "base/log.h"
#include "base/metrics.h"
#include "base/sha256.h"

namespace apiserver {
namespace {

namespace json = boost::json;

// What cannot be parsed or expressed is left out, which only makes the request look broader.
void add_selectors(const AccessRequest& request, json::object* attributes) {
    const auto add = [&](const char* selector, const std::string& key, const std::string& op,
                         const std::vector<std::string>& values) {
        json::value& entry = (*attributes)[selector];
        if (entry.is_null()) entry.emplace_object()["requirements"].emplace_array();
        entry.get_object()["requirements"].get_array().push_back(
            json::object{{"key", key}, {"operator", op}, {"values", json::value_from(values)}});
    };
    for (const auto& one : request.field_requirements)
        add("fieldSelector", one.key, one.op, one.values);
    for (const auto& one : request.label_requirements)
        add("labelSelector", one.key, one.op, one.values);
    if (const auto fields = api::FieldSelector::parse(request.field_selector))
        for (const auto& term : fields->terms())
            add("fieldSelector", term.field, term.equal ? "In" : "NotIn", {term.value});
    using Op = api::LabelRequirement::Op;
    static const std::map<Op, const char*> operators{
        {Op::kIn, "In"},           {Op::kEquals, "In"},     {Op::kNotIn, "NotIn"},
        {Op::kNotEquals, "NotIn"}, {Op::kExists, "Exists"}, {Op::kDoesNotExist, "DoesNotExist"}};
    if (const auto labels = api::LabelSelector::parse(request.label_selector))
        for (const auto& one : labels->requirements())
            if (operators.contains(one.op))
                add("labelSelector", one.key, operators.at(one.op), one.values);
}

// With its empty fields, which match conditions may read.
json::object access_review_spec(const User& user, const AccessRequest& request) {
    json::object spec{{"user", user.name},
                      {"uid", user.uid},
                      {"groups", json::value_from(user.groups)},
                      {"extra", json::value_from(user.extra)}};
    if (!request.is_resource) {
        spec["nonResourceAttributes"] =
            json::object{{"path", request.path}, {"verb", request.verb}};
        return spec;
    }
    json::object attributes{{"namespace", request.namespace_name},
                            {"verb", request.verb},
                            {"group", request.api_group},
                            {"version", request.api_version},
                            {"resource", request.resource},
                            {"subresource", request.subresource},
                            {"name", request.name}};
    add_selectors(request, &attributes);
    spec["resourceAttributes"] = std::move(attributes);
    return spec;
}

// Without its empty fields.
base::Result<json::object> spec_on_the_wire(const json::object& spec, const std::string& version) {
    api::authorization::SubjectAccessReviewSpec message;
    TRY_VOID(api::from_value(spec, &message));
    json::object out = api::to_value(message).as_object();
    if (version == "v1beta1" && out.erase("groups") > 0) out["group"] = spec.at("groups");
    return out;
}

}  // namespace

const api::cel::Variable& WebhookAuthorizer::request_variable() {
    static const api::cel::Variable variable = [] {
        const auto strings = api::cel::parse_type("list(string)");
        const auto requirement = cel_object("kubernetes.SelectorRequirement", {"key", "operator"},
                                            {{"values", strings}});
        const auto selector = cel_object("kubernetes.SelectorAttributes", {"rawSelector"},
                                         {{"requirements", api::cel::list_of(requirement)}});
        const auto resource =
            cel_object("kubernetes.ResourceAttributes",
                       {"namespace", "verb", "group", "version", "resource", "subresource", "name"},
                       {{"fieldSelector", selector}, {"labelSelector", selector}});
        const auto path = cel_object("kubernetes.NonResourceAttributes", {"path", "verb"});
        return api::cel::Variable{
            "request", cel_object("kubernetes.SubjectAccessReviewSpec", {"user", "uid"},
                                  {{"groups", strings},
                                   {"extra", api::cel::parse_type("map(string, list(string))")},
                                   {"resourceAttributes", resource},
                                   {"nonResourceAttributes", path}})};
    }();
    return variable;
}

AccessDecision WebhookAuthorizer::on_failure(const base::Error& error) const {
    // A shutdown must not let requests bypass the webhook.
    return {.denied = options_.denies_on_failure || error.code == base::Code::kCancelled,
            .error = "authorization webhook " + options_.name + ": " + error.message};
}

base::Awaitable<AccessDecision> WebhookAuthorizer::authorize(const User& user,
                                                             const AccessRequest& request) {
    const json::object spec = access_review_spec(user, request);
    const auto input = api::cel::Value::from_json(spec, request_variable().type);
    const auto matches = [&] {
        api::cel::Deadline deadline(api::cel::Deadline::kShortLimit);
        const api::cel::Deadline::Scope scope(deadline);
        api::cel::CostBudget cost(api::cel::CostBudget::kMatchConditions);
        return are_met(options_.conditions, {&input, 1}, &cost);
    }();
    if (!matches) co_return on_failure(matches.error());
    if (!*matches) co_return AccessDecision();
    const std::string key = base::sha256(scope_ + json::serialize(spec));
    if (const auto known = cache_.find(key)) co_return *known;

    auto body = spec_on_the_wire(spec, options_.version);
    if (!body) co_return AccessDecision{.denied = true, .error = body.error().message};
    api::TypeMeta type{"authorization.k8s.io/" + options_.version, "SubjectAccessReview"};
    api::authorization::SubjectAccessReview review;
    const auto sent =
        co_await client_->review(std::move(type), std::move(*body), options_.timeout, &review);
    base::metrics()
        .counter("apiserver_authorization_webhook_evaluations_total",
                 "Number of SubjectAccessReviews sent to authorization webhooks.",
                 {{"name", options_.name}, {"result", sent ? "success" : "error"}})
        .add();
    base::report_attempt(base::ConditionType::kAuthorizationWebhook, options_.name, sent);
    if (!std::exchange(is_failing_, !sent) && !sent)
        LOG_WARN("apiserver", "cannot call the authorization webhook {}: {}", options_.name,
                 sent.error().message);
    if (!sent) co_return on_failure(sent.error());
    constexpr std::size_t kMaxReasonBytes = 2048;
    const auto& status = review.status();
    AccessDecision decision{status.allowed() && !status.denied(),
                            status.reason().substr(0, kMaxReasonBytes), status.denied()};
    if (status.allowed() && status.denied())
        decision.error = "webhook subject access review returned both allow and deny response";
    cache_.put(key, decision, decision.reason.size() + decision.error.size(),
               decision.allowed ? options_.authorized_ttl : options_.unauthorized_ttl);
    co_return decision;
}

}  // namespace apiserver
