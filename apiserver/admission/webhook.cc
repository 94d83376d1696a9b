#include "apiserver/admission/webhook.h"

#include "api/kinds/expressions.h"

namespace apiserver {

namespace {

template <class T>
Webhook read(const T& from) {
    Webhook out{
        .name = from.name(),
        .server = WebhookServer::from(from.clientconfig()),
        .filter = {.rules = {},
                   .excluded = {},
                   .exact = from.matchpolicy() == "Exact",
                   .namespaces = api::LabelSelector::from(from.namespaceselector()),
                   .objects = api::LabelSelector::from(from.objectselector())},
        .conditions = {},
        .ignores_failure = from.failurepolicy() == "Ignore",
        .has_side_effects = from.sideeffects() != "None" && from.sideeffects() != "NoneOnDryRun",
        .reinvoked = false,
        .timeout = std::chrono::seconds(from.timeoutseconds()),
        .review_version = {}};
    for (const auto& rule : from.rules())
        out.filter.rules.push_back({rule, {}});
    for (const auto& condition : from.matchconditions())
        out.conditions.push_back(
            {condition.name(),
             api::cel::Program::compile(condition.expression(), kinds::webhook_variables())});
    for (const auto& version : from.admissionreviewversions())
        if (out.review_version.empty() && (version == "v1" || version == "v1beta1"))
            out.review_version = version;
    return out;
}

}  // namespace

Webhook read_webhook(const api::admissionregistration::MutatingWebhook& from) {
    Webhook out = read(from);
    out.reinvoked = from.reinvocationpolicy() == "IfNeeded";
    return out;
}

Webhook read_webhook(const api::admissionregistration::ValidatingWebhook& from) {
    return read(from);
}

}  // namespace apiserver
