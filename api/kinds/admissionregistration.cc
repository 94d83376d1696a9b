// The group admissionregistration: webhooks, and policies (admission_policies.cc), which nothing
// here calls yet.

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "api/codec/duplicates.h"
#include "api/codec/json.h"
#include "api/names.h"
#include "api/proto/admissionregistration_v1.pb.h"
#include "api/release.h"
#include "api/kinds/admission_policies.h"
#include "api/kinds/admission_rules.h"
#include "api/kinds/cells.h"
#include "api/kinds/groups.h"
#include "api/kinds/shared.h"
#include "api/schema/webhook_client.h"

namespace kinds {

namespace admission = api::admissionregistration;

namespace {

// --- who is called

void check_client(const admission::WebhookClientConfig& client, const Place& at) {
    if (client.has_url() == client.has_service())
        return at.required("exactly one of url or service is required");
    if (client.has_url())
        return api::check_webhook_url(client.url(), (at / "url").path(), at.errors());
    const auto& s = client.service();
    api::check_webhook_service({s.name(), s.namespace_(), s.port(), s.path()},
                               (at / "service").path(), at.errors());
}

// --- webhooks

void check_name(const std::string& name, const Place& at) {
    if (at.needs(name, api::bad_dns1123_subdomain) && std::ranges::count(name, '.') < 2)
        at.invalid(name, "should be a domain with at least three segments separated by dots");
}

template <class Webhook>
void check_versions(const Webhook& hook, const Place& at) {
    const auto& all = hook.admissionreviewversions();
    if (all.empty()) return at.required("must specify one of v1, v1beta1");
    std::set<std::string_view> seen;
    for (int i = 0; i < all.size(); ++i) {
        if (!seen.insert(all[i]).second) at[i].invalid(all[i], "duplicate version");
        at[i].obeys(all[i], api::bad_dns1035_label);
    }
    if (!seen.contains("v1") && !seen.contains("v1beta1"))
        at.invalid_json(api::json_text(api::to_value(hook).at("admissionReviewVersions")),
                        "must include at least one of v1, v1beta1");
}

template <class Webhook>
void check_webhook(const Webhook& hook, const Place& at) {
    constexpr std::int32_t kLongest = 30;
    check_name(hook.name(), at / "name");
    for (int i = 0; i < hook.rules_size(); ++i)
        check_admission_rule(hook.rules(i), (at / "rules")[i]);
    if (hook.has_failurepolicy())
        (at / "failurePolicy").is_one_of(hook.failurepolicy(), {"Fail", "Ignore"});
    if (hook.has_matchpolicy())
        (at / "matchPolicy").is_one_of(hook.matchpolicy(), {"Equivalent", "Exact"});
    if (!hook.has_sideeffects())
        (at / "sideEffects").required("must specify one of None, NoneOnDryRun");
    else
        (at / "sideEffects").is_one_of(hook.sideeffects(), {"None", "NoneOnDryRun"});
    if (hook.has_timeoutseconds() &&
        (hook.timeoutseconds() < 1 || hook.timeoutseconds() > kLongest))
        (at / "timeoutSeconds")
            .invalid_number(hook.timeoutseconds(),
                            "the timeout value must be between 1 and 30 seconds");
    check_selector(hook.namespaceselector(), at / "namespaceSelector");
    check_selector(hook.objectselector(), at / "objectSelector");
    if constexpr (requires { hook.reinvocationpolicy(); })
        if (hook.has_reinvocationpolicy())
            (at / "reinvocationPolicy").is_one_of(hook.reinvocationpolicy(), {"IfNeeded", "Never"});
    check_client(hook.clientconfig(), at / "clientConfig");
    check_match_conditions(hook.matchconditions(), with_declared_types(webhook_variables()),
                           at / "matchConditions");
    check_versions(hook, at / "admissionReviewVersions");
}

template <class Configuration>
void check_webhooks(const Configuration& configuration, const Place& root) {
    std::set<std::string_view> names;
    const Place at = root / "webhooks";
    for (int i = 0; i < configuration.webhooks_size(); ++i) {
        const auto& hook = configuration.webhooks(i);
        check_webhook(hook, at[i]);
        if (!hook.name().empty() && !names.insert(hook.name()).second)
            (at[i] / "name").duplicate(hook.name());
    }
}

void check_unreserved_name(const api::Message& object, const Place& at) {
    if (!api::is_enabled("ManifestBasedAdmissionControlConfig")) return;
    if (const std::string& name = api::meta_of(object).name(); name.ends_with(".static.k8s.io"))
        (at / "metadata" / "name")
            .invalid(name,
                     "names ending with \".static.k8s.io\" are reserved for static manifest-based "
                     "configurations and cannot be managed via the API");
}

template <class Configuration>
Cells webhook_cells(const Configuration& object, const CellContext& c) {
    return {object.metadata().name(), object.webhooks_size(), age_of(object, c)};
}

template <class Configuration>
Warnings warn_of_exempt_resources(const Configuration& now, const Configuration* /*old*/) {
    if (!api::is_enabled("ExcludeAdmissionWebhookVirtualResources")) return {};
    Warnings out;
    const auto names = [](const auto& list, std::string_view word) {
        return std::ranges::count(list, word) > 0 && std::ranges::count(list, "*") == 0;
    };
    for (const auto& resource : api::all_resources()) {
        if (!resource.kind.ends_with("Review")) continue;
        for (int i = 0; i < now.webhooks_size(); ++i)
            for (int j = 0; j < now.webhooks(i).rules_size(); ++j)
                if (const auto& rule = now.webhooks(i).rules(j).rule();
                    names(rule.apigroups(), resource.group) &&
                    names(rule.resources(), resource.plural) && out.size() < api::kMaxProblems)
                    out.push_back(
                        fmt::format("webhooks[{}].rules[{}]: {} is excluded from admission "
                                    "webhooks; this rule will have no effect",
                                    i, j, resource.qualified()));
    }
    return out;
}

}  // namespace

Rows admissionregistration_kinds() {
    Rows out = admission_policies();
    out.push_back(
        {"validatingwebhookconfigurations",
         {.check = typed<check_webhooks<admission::ValidatingWebhookConfiguration>>,
          .warnings = typed<warn_of_exempt_resources<admission::ValidatingWebhookConfiguration>>,
          .defaults =
              {.constants =
                   {{"admissionregistration.v1.ValidatingWebhook", "failurePolicy", "Fail"},
                    {"admissionregistration.v1.ValidatingWebhook", "matchPolicy", "Equivalent"},
                    {"admissionregistration.v1.ValidatingWebhook", "namespaceSelector", "{}"},
                    {"admissionregistration.v1.ValidatingWebhook", "objectSelector", "{}"},
                    {"admissionregistration.v1.ValidatingWebhook", "timeoutSeconds", "10"},
                    {"admissionregistration.v1.Rule", "scope", "*"},
                    {"admissionregistration.v1.ServiceReference", "port", "443"}}},
          .cells = typed<webhook_cells<admission::ValidatingWebhookConfiguration>>}});
    out.push_back(
        {"mutatingwebhookconfigurations",
         {.check = typed<check_webhooks<admission::MutatingWebhookConfiguration>>,
          .warnings = typed<warn_of_exempt_resources<admission::MutatingWebhookConfiguration>>,
          .defaults =
              {.constants =
                   {{"admissionregistration.v1.MutatingWebhook", "failurePolicy", "Fail"},
                    {"admissionregistration.v1.MutatingWebhook", "matchPolicy", "Equivalent"},
                    {"admissionregistration.v1.MutatingWebhook", "namespaceSelector", "{}"},
                    {"admissionregistration.v1.MutatingWebhook", "objectSelector", "{}"},
                    {"admissionregistration.v1.MutatingWebhook", "timeoutSeconds", "10"},
                    {"admissionregistration.v1.MutatingWebhook", "reinvocationPolicy", "Never"}}},
          .cells = typed<webhook_cells<admission::MutatingWebhookConfiguration>>}});
    for (auto& row : out) {
        row.rules.facts = {.generation = true, .unconditional_update = false};
        row.rules.check_new = check_unreserved_name;
    }
    return out;
}

}  // namespace kinds
