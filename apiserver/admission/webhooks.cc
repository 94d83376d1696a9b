#include "apiserver/admission/webhooks.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "api/codec/json.h"
#include "api/codec/json_equal.h"
#include "api/patch/patch.h"
#include "api/status.h"
#include "api/util.h"
#include "apiserver/admission/access.h"
#include "apiserver/admission/admission.h"
#include "apiserver/admission/changed.h"
#include "apiserver/admission/config.h"
#include "apiserver/admission/seen_as.h"
#include "apiserver/admission/static_manifests.h"
#include "apiserver/external/webhook_failure.h"
#include "apiserver/audit/trail.h"
#include "apiserver/request/phase.h"
#include "apiserver/registry/cel_runner.h"
#include "apiserver/tracing/tracer.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/random.h"
#include "api/client/batch.h"
#include "net/server.h"

namespace apiserver {

namespace json = boost::json;

namespace {

using api::admissionregistration::MutatingWebhookConfiguration;
using api::admissionregistration::ValidatingWebhookConfiguration;

// Passes on what a webhook has to say to the client and to the audit log.
void pass_on(const Webhook& webhook, const Verdict& verdict, const WriteContext& context) {
    if (context.warnings != nullptr)
        context.warnings->insert(context.warnings->end(), verdict.warnings.begin(),
                                 verdict.warnings.end());
    if (context.trail != nullptr)
        for (const auto& [key, value] : verdict.annotations)
            context.trail->annotate(webhook.name + "/" + key, value);
}

std::string audit_key(std::string_view what, const Webhook& webhook, const Webhooks::Round* round) {
    return fmt::format("{}.webhook.admission.k8s.io/round_{:d}_index_{}", what,
                       round != nullptr && round->is_second, webhook.index);
}

// A call of a mutating webhook. `patch`: null when it had none.
void audit_call(const Webhook& webhook, const Webhooks::Round* round, const json::value* patch,
                bool mutated, audit::Trail* trail) {
    if (trail == nullptr || round == nullptr) return;
    const auto note = [&](std::string_view what, const json::object& more) {
        json::object value{{"configuration", webhook.configuration}, {"webhook", webhook.name}};
        value.insert(more.begin(), more.end());
        trail->annotate(audit_key(what, webhook, round), api::json_text(value));
    };
    note("mutation", {{"mutated", mutated}});
    if (patch != nullptr && trail->shows_request())
        note("patch", {{"patch", *patch}, {"patchType", "JSONPatch"}});
}

base::Error failed(const Webhook& webhook, const std::string& why) {
    return api::internal(fmt::format("failed calling webhook \"{}\": {}", webhook.name, why));
}

std::string condition_subject(const Webhook& webhook) {
    return fmt::format("{} in the {} configuration {}", webhook.name,
                       webhook.is_mutating ? "mutating" : "validating", webhook.configuration);
}

// Ends the conditions of the webhooks that are in `before` but not in `now`.
void forget_removed(const std::vector<std::shared_ptr<const Webhook>>& before,
                    const std::vector<std::shared_ptr<const Webhook>>& now) {
    std::set<std::string> kept;
    for (const auto& webhook : now)
        kept.insert(condition_subject(*webhook));
    for (const auto& webhook : before)
        if (const std::string subject = condition_subject(*webhook); !kept.contains(subject))
            base::report_success(base::ConditionType::kAdmissionWebhook, subject);
}

// The request's W3C trace context, unless its traceparent is malformed.
net::Headers trace_headers(const WriteContext& context) {
    constexpr std::size_t kMaxStateBytes = 8192;
    if (context.exchange == nullptr) return {};
    const std::string_view parent =
        context.traceparent.empty() ? context.exchange->header("traceparent") : context.traceparent;
    if (!is_traceparent(parent)) return {};
    net::Headers out{{"traceparent", parent}};
    const std::string_view state = context.exchange->header("tracestate");
    if (!state.empty() && state.size() <= kMaxStateBytes) out.add("tracestate", state);
    return out;
}

void record_call(const Webhook& webhook, AdmissionPhase phase, const AdmittedWrite& write,
                 const base::Result<Verdict>& verdict, base::SteadyTime began,
                 const WriteContext& context) {
    // Deleting a collection calls a webhook for each object.
    constexpr std::size_t kMaxRecordedCalls = 64;
    if (!webhook.latency)
        webhook.latency.emplace(AdmissionLatency::Of::kWebhook, phase, webhook.name);
    const bool rejected = verdict ? verdict->refusal.has_value() : !webhook.ignores_failure;
    const auto latency = webhook.latency->observe(write, rejected, began);
    if (rejected)
        count_webhook_rejection(webhook.name, phase, write,
                                verdict ? api::http_status(*verdict->refusal) : 0);
    else if (!verdict)
        count_webhook_fail_open(webhook.name, phase);
    if (context.webhook_calls != nullptr && context.webhook_calls->size() < kMaxRecordedCalls)
        context.webhook_calls->emplace_back(webhook.name, latency);
}

// Whether the object is another one now.
base::Result<bool> patch_object(const json::value& patch, const api::ResourceInfo& shown,
                                const AdmittedWrite& write, const WriteContext& context) {
    const auto before = object_json(write, shown);
    TRY(const auto after, api::json_patch(before, patch));
    if (api::json_equal(after, before)) return false;
    TRY_VOID(take_object(after, shown, write, context.warnings));
    return true;
}

}  // namespace

template <class Configuration>
const std::vector<std::shared_ptr<const Webhook>>& Webhooks::current(List* list) {
    const auto& objects = registry_.caches().of(api::resource_of<Configuration>()).objects();
    const bool same =
        std::equal(objects.begin(), objects.end(), list->read_from.begin(), list->read_from.end(),
                   [](const auto& entry, const CachedPtr& read) { return entry.second == read; });
    const auto manifests = registry_.admission().static_objects();
    if (same && manifests == list->manifests) return list->webhooks;
    const auto before = std::move(list->webhooks);
    *list = {.manifests = manifests};
    const auto add = [&](const api::Ptr<Configuration>& configuration, bool is_static) {
        for (const auto& entry : configuration->webhooks()) {
            auto webhook = std::make_shared<Webhook>(read_webhook(entry));
            webhook->configuration = configuration->metadata().name();
            const auto& config = *registry_.admission().config;
            webhook->server.users = list == &mutating_ ? &config.mutating_webhook_users
                                                       : &config.validating_webhook_users;
            webhook->is_mutating = list == &mutating_;
            webhook->is_static = is_static;
            webhook->index = list->webhooks.size();
            list->webhooks.push_back(std::move(webhook));
        }
    };
    for (const auto& configuration : manifests_of_kind<Configuration>(manifests))
        add(configuration, true);
    for (const auto& [key, object] : objects) {
        list->read_from.push_back(object);
        add(api::as<Configuration>(object->object()), false);
    }
    forget_removed(before, list->webhooks);
    return list->webhooks;
}

bool Webhooks::may_see(const AdmittedWrite& write) {
    const auto matches = [&](const auto& one) { return one->filter.wanted_as(write) != nullptr; };
    return std::ranges::any_of(current<MutatingWebhookConfiguration>(&mutating_), matches) ||
           std::ranges::any_of(current<ValidatingWebhookConfiguration>(&validating_), matches);
}

base::Task<const api::ResourceInfo*> Webhooks::wanted_as(const Webhook& webhook,
                                                         const AdmittedWrite& write,
                                                         const WriteContext& context) const {
    CO_TRY(const auto* shown, webhook.filter.selects(write, registry_.caches()));
    if (shown == nullptr || webhook.conditions.empty()) co_return shown;
    AccessChecks checks(registry_.authorizer());
    const json::value request = review_request(write, *shown, context);
    const auto any = api::cel::make_type(api::cel::Type::Kind::kDyn);
    const WriteAccess access = access_of(checks, write, context);
    base::Result<bool> met = false;
    const auto match = [&](const api::ResourceInfo*) {
        const api::cel::Value values[] = {api::cel::Value::from_json(request.at("object"), any),
                                          api::cel::Value::from_json(request.at("oldObject"), any),
                                          api::cel::Value::from_json(request, any),
                                          access.authorizer, access.request_resource};
        api::cel::CostBudget cost(api::cel::CostBudget::kMatchConditions);
        met = are_met(webhook.conditions, values, &cost);
    };
    CO_TRY_VOID(co_await registry_.cel().run(context.user, nullptr, &checks, match));
    if (base::turn_is_over()) co_await base::yield();
    if (!met) co_return met.error();
    co_return *met ? shown : nullptr;
}

base::Task<std::optional<Verdict>> Webhooks::ask(std::shared_ptr<const Webhook> webhook,
                                                 AdmittedWrite write, const Round* round,
                                                 const WriteContext& context) {
    const auto shown = co_await wanted_as(*webhook, write, context);
    if (shown && *shown == nullptr) co_return std::optional<Verdict>();
    if (shown && context.dry_run && webhook->has_side_effects)
        co_return api::bad_request(
            fmt::format("admission webhook \"{}\" does not support dry run", webhook->name));
    std::optional<base::Error> error;
    if (!shown) {
        error = shown.error();
    } else {
        const auto began = base::steady_now();
        net::Headers headers = trace_headers(context);
        auto verdict =
            co_await call(webhook, review_request(write, **shown, context), std::move(headers));
        record_call(*webhook,
                    round != nullptr ? AdmissionPhase::kMutating : AdmissionPhase::kValidating,
                    write, verdict, began, context);
        if (verdict) co_return std::move(*verdict);
        error = verdict.error();
        audit_call(*webhook, round, nullptr, false, context.trail);
    }
    if (!webhook->ignores_failure) co_return failed(*webhook, error->message);
    if (context.trail != nullptr)
        context.trail->annotate(
            audit_key(round != nullptr ? "failed-open.mutation" : "failed-open.validating",
                      *webhook, round),
            webhook->name);
    LOG_WARN("apiserver", "failed calling webhook {}, failing open: {}", webhook->name,
             error->message);
    co_return std::optional<Verdict>();
}

base::Task<bool> Webhooks::mutate(AdmittedWrite write, Round* round, const WriteContext& context) {
    // A copy: configurations may change while one is asked.
    const auto all = current<MutatingWebhookConfiguration>(&mutating_);
    if (round->output != nullptr && !api::same(*round->output, *write.object))
        round->again = round->asked;
    bool changed = false;
    for (const auto& webhook : all) {
        if (is_exempt_from_webhooks(write, webhook->is_static)) continue;
        if (round->is_second && !round->again.contains(webhook.get())) continue;
        const auto* shown = webhook->filter.wanted_as(write);
        CO_TRY(const AdmittedWrite seen, co_await seen_as(write, shown, registry_.converter()));
        CO_TRY(const auto verdict, co_await ask(webhook, seen, round, context));
        CO_TRY_VOID(flow::check_deadline());
        if (!verdict) continue;
        pass_on(*webhook, *verdict, context);
        // Of an object that goes nothing is changed.
        const auto* patch = verdict->patch && write.object != nullptr ? &*verdict->patch : nullptr;
        base::Result<bool> patched = false;
        if (patch != nullptr) patched = patch_object(*patch, *shown, seen, context);
        audit_call(*webhook, round, patch, patched && *patched, context.trail);
        if (verdict->refusal) co_return *verdict->refusal;
        if (!patched) co_return failed(*webhook, patched.error().message);
        if (*patched) {
            if (seen.object != write.object) {
                CO_TRY(const auto back,
                       co_await registry_.converter().convert(seen.object, *shown, *write.asked));
                write.replace_object(*back);
            }
            changed = true;
            round->again.insert(round->asked.begin(), round->asked.end());
        }
        if (webhook->reinvoked) round->asked.insert(webhook.get());
        round->again.erase(webhook.get());
    }
    const bool once_more = changed && !round->is_second;
    if (!round->is_second && !round->asked.empty() && write.object != nullptr)
        round->output = api::clone(*write.object);
    round->is_second = true;
    co_return once_more;
}

base::Task<void> Webhooks::validate_one(std::shared_ptr<const Webhook> webhook, AdmittedWrite write,
                                        const WriteContext& context) {
    CO_TRY(write, co_await seen_as(write, webhook->filter.wanted_as(write), registry_.converter()));
    CO_TRY(const auto verdict, co_await ask(webhook, std::move(write), nullptr, context));
    if (!verdict) co_return base::Status();
    pass_on(*webhook, *verdict, context);
    if (verdict->refusal) co_return *verdict->refusal;
    co_return base::Status();
}

base::Task<void> Webhooks::validate(AdmittedWrite write, const WriteContext& context) {
    const auto& all = current<ValidatingWebhookConfiguration>(&validating_);
    if (all.empty()) co_return base::Status();
    std::vector<base::Task<void>> asked;
    for (const auto& webhook : all)
        if (!is_exempt_from_webhooks(write, webhook->is_static) &&
            webhook->filter.wanted_as(write) != nullptr)
            asked.push_back(validate_one(webhook, write, context));
    if (asked.empty()) co_return base::Status();
    for (const auto& result : co_await api::run_all(std::move(asked)))
        if (!result) co_return result.error();
    co_return flow::check_deadline();
}

base::Task<Verdict> Webhooks::call(std::shared_ptr<const Webhook> webhook, json::object request,
                                   net::Headers headers) {
    if (webhook->review_version.empty())
        co_return base::internal_error("none of its admissionReviewVersions is supported");
    const std::string uid = base::random_uuid();
    request["uid"] = uid;
    std::string body =
        api::json_text(json::object{{"kind", "AdmissionReview"},
                                    {"apiVersion", "admission.k8s.io/" + webhook->review_version},
                                    {"request", std::move(request)}});
    const base::Millis timeout = flow::within_deadline(webhook->timeout);
    const auto answer =
        co_await calls_.post(webhook->server, std::move(body), timeout, std::move(headers));
    auto verdict = answer
                       ? read_review(*answer, *webhook, uid)
                       : base::internal_error("failed to call webhook: " + answer.error().message);
    // A client's short timeout is no fault of the webhook.
    if (verdict || timeout == webhook->timeout || flow::check_deadline())
        report_webhook_call(base::ConditionType::kAdmissionWebhook, condition_subject(*webhook),
                            answer, verdict.has_value());
    co_return verdict;
}

}  // namespace apiserver
