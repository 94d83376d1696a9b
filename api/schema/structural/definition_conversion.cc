// The conversion of a definition, and the webhook that carries it out.

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "api/field_errors.h"
#include "api/names.h"
#include "base/bytes.h"
#include "api/schema/structural/definition.h"
#include "api/schema/structural/definition_checks.h"
#include "api/schema/webhook_client.h"
#include "base/x509.h"

namespace api::structural {
namespace {

using Webhook = crd::WebhookConversion;

void check_client(const crd::WebhookClientConfig& client, const Leniency& leniency,
                  const std::string& path, FieldErrors* errors) {
    const auto& s = client.service();
    if (client.has_url() == client.has_service())
        errors->push_back(FieldError::required(path, "exactly one of url or service is required"));
    else if (client.has_url())
        check_webhook_url(client.url(), path + ".url", errors);
    else
        check_webhook_service({s.name(), s.namespace_(), s.port(), s.path()}, path + ".service",
                              errors);
    if (!client.cabundle().empty() && !leniency.any_ca_bundle && !is_ca_bundle(client.cabundle()))
        errors->push_back(FieldError::invalid(path + ".caBundle",
                                              base::base64_encode(client.cabundle()),
                                              "unable to load root certificates: unable to parse "
                                              "bytes as PEM block"));
}

void check_review_versions(const crd::CustomResourceConversion& conversion,
                           const Leniency& leniency, const std::string& path, FieldErrors* errors) {
    const auto& versions = conversion.webhook().conversionreviewversions();
    if (versions.empty()) {
        errors->push_back(FieldError::required(path, ""));
        return;
    }
    std::set<std::string> seen;
    for (int i = 0; i < versions.size(); ++i) {
        const bool again = !seen.insert(versions[i]).second;
        const std::string wrong = again ? "duplicate version" : bad_dns1035_label(versions[i]);
        if (!wrong.empty())
            add_error(errors,
                      FieldError::invalid(fmt::format("{}[{}]", path, i), versions[i], wrong));
    }
    if (leniency.any_review_version || has_review_version(conversion)) return;
    boost::json::array told;
    for (const auto& v : versions)
        told.push_back(boost::json::string(v));
    errors->push_back(
        FieldError::invalid_raw(path, shown(told), "must include at least one of v1, v1beta1"));
}

}  // namespace

bool has_review_version(const crd::CustomResourceConversion& conversion) {
    const auto& versions = conversion.webhook().conversionreviewversions();
    return std::any_of(versions.begin(), versions.end(),
                       [](const std::string& v) { return v == "v1" || v == "v1beta1"; });
}

bool is_ca_bundle(std::string_view pem) {
    return !base::certificates_in(pem).empty();
}

void check_conversion(const crd::CustomResourceConversion& conversion, const Leniency& leniency,
                      const std::string& path, FieldErrors* errors) {
    const std::string& strategy = conversion.strategy();
    if (strategy.empty())
        errors->push_back(FieldError::required(path + ".strategy", ""));
    else if (strategy != "None" && strategy != "Webhook")
        errors->push_back(
            FieldError::not_supported(path + ".strategy", strategy, {"None", "Webhook"}));
    const Webhook& webhook = conversion.webhook();
    const std::string client = path + ".webhookClientConfig",
                      reviews = path + ".conversionReviewVersions";
    if (strategy == "Webhook") {
        if (webhook.has_clientconfig())
            check_client(webhook.clientconfig(), leniency, client, errors);
        else
            errors->push_back(
                FieldError::required(client, "required when strategy is set to Webhook"));
        check_review_versions(conversion, leniency, reviews, errors);
        return;
    }
    constexpr auto kWhy = "should not be set when strategy is not set to Webhook";
    if (webhook.has_clientconfig()) errors->push_back(FieldError::forbidden(client, kWhy));
    if (webhook.conversionreviewversions_size() > 0)
        errors->push_back(FieldError::forbidden(reviews, kWhy));
}

bool has_right_ca_bundle(const Definition& definition) {
    const auto& bundle = definition.spec().conversion().webhook().clientconfig().cabundle();
    return bundle.empty() || is_ca_bundle(bundle);
}

}  // namespace api::structural
