#pragma once
// Webhook: an entry of a Mutating- or ValidatingWebhookConfiguration, read once. Pure.

#include <optional>
#include <string>
#include <vector>

#include "apiserver/admission/admission_metrics.h"
#include "apiserver/external/webhook_calls.h"
#include "apiserver/admission/write.h"
#include "base/loop.h"

namespace apiserver {

struct Webhook {
    std::string name;
    WebhookServer server;
    WriteFilter filter;
    std::vector<MatchCondition> conditions;
    bool ignores_failure = false;
    bool has_side_effects = true;  // in a dry run, too
    bool is_mutating = false;
    bool is_static = false;
    bool reinvoked = false;        // called again when others changed the object after it
    base::Millis timeout{};
    std::string review_version;  // of AdmissionReview; "": none that is spoken here
    // What the audit log knows it by: its configuration's name, and its place among all webhooks.
    std::string configuration = {};
    std::size_t index = 0;
    mutable std::optional<AdmissionLatency> latency = std::nullopt;  // from its first call on
};

Webhook read_webhook(const api::admissionregistration::MutatingWebhook& from);
Webhook read_webhook(const api::admissionregistration::ValidatingWebhook& from);

}  // namespace apiserver
