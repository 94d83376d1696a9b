#include "apiserver/auth/authorization_config.h"

#include <boost/algorithm/string/case_conv.hpp>
#include <set>

#include "api/names.h"
#include "apiserver/auth/webhook_authorizer.h"
#include "apiserver/config/files.pb.h"
#include "base/sha256.h"

namespace apiserver {
namespace {

using kinds::Place;
using StepType = AuthorizerStep::Type;

constexpr int kMaxMatchConditions = 64;

// Appends a step of this type. Returns whether it is a webhook, which the caller must then set.
bool add_step(const std::string& type, const std::string& name, const Place& at,
              AuthorizerChain* chain) {
    // In the order of StepType.
    const Place::Words names{"Node", "RBAC", "AlwaysAllow", "AlwaysDeny", "Webhook"};
    if (!at.needs_one_of(type, names)) return false;
    const auto step =
        static_cast<StepType>(std::find(names.begin(), names.end(), type) - names.begin());
    if (step != StepType::kWebhook && std::ranges::count(*chain, step, &AuthorizerStep::type) > 0)
        at.duplicate(type);
    chain->push_back({step, name});
    return step == StepType::kWebhook;
}

std::shared_ptr<WebhookAuthorizer> open_authorizer(base::Loop& loop, const EgressProxy& proxy,
                                                   WebhookAuthorizer::Options options,
                                                   const std::string& kubeconfig, const Place& at) {
    if (!at.needs(kubeconfig)) return nullptr;
    auto client = WebhookClient::open(loop, kubeconfig, proxy);
    if (client) return std::make_shared<WebhookAuthorizer>(std::move(options), std::move(*client));
    at.invalid(kubeconfig, client.error().message);
    return nullptr;
}

base::Millis duration_or(const api::meta::Duration& value, base::Millis otherwise,
                         const Place& at) {
    if (value.duration() < 0) at.invalid_json(api::to_json(value), "must be > 0s");
    if (value.duration() <= 0) return otherwise;
    return std::chrono::ceil<base::Millis>(std::chrono::nanoseconds(value.duration()));
}

WebhookAuthorizer::Options read_webhook_options(const files::Authorizer& entry, const Place& at) {
    const auto& from = entry.webhook();
    const AuthorizationOptions defaults;
    WebhookAuthorizer::Options out{entry.name(), from.subjectaccessreviewversion()};
    (at / "subjectAccessReviewVersion").needs_one_of(out.version, {"v1", "v1beta1"});
    if (!from.has_cacheauthorizedrequests() || from.cacheauthorizedrequests())
        out.authorized_ttl =
            duration_or(from.authorizedttl(), defaults.authorized_ttl, at / "authorizedTTL");
    if (!from.has_cacheunauthorizedrequests() || from.cacheunauthorizedrequests())
        out.unauthorized_ttl =
            duration_or(from.unauthorizedttl(), defaults.unauthorized_ttl, at / "unauthorizedTTL");
    out.timeout = duration_or(from.timeout(), base::Millis::max(), at / "timeout");
    if (out.timeout > base::Millis(30'000))
        (at / "timeout").invalid_json(api::to_json(from.timeout()), "must be > 0s and <= 30s");
    (at / "failurePolicy").needs_one_of(from.failurepolicy(), {"NoOpinion", "Deny"});
    out.denies_on_failure = from.failurepolicy() == "Deny";
    (at / "connectionInfo" / "type").needs_one_of(from.connectioninfo().type(), {"KubeConfigFile"});
    if (!from.matchconditions().empty())
        (at / "matchConditionSubjectAccessReviewVersion")
            .needs_one_of(from.matchconditionsubjectaccessreviewversion(), {"v1"});
    (at / "matchConditions").has_at_most(from.matchconditions(), kMaxMatchConditions);
    for (int i = 0; i < from.matchconditions_size(); ++i) {
        const std::string& text = from.matchconditions(i).expression();
        out.conditions.push_back(
            {text, compile_config_expression(text, WebhookAuthorizer::request_variable(),
                                             api::cel::Type::Kind::kBool,
                                             (at / "matchConditions")[i] / "expression")});
    }
    return out;
}

base::Result<AuthorizerChain> chain_from_file(base::Loop& loop, const EgressProxy& proxy,
                                              const std::string& text) {
    files::AuthorizationConfiguration file;
    TRY_VOID(parse_config(text, config_versions("AuthorizationConfiguration"), &file));
    kinds::FieldErrors errors;
    const Place list("authorizers", &errors);
    if (file.authorizers().empty()) list.required();
    AuthorizerChain chain;
    std::set<std::string> names;
    for (int i = 0; i < file.authorizers_size(); ++i) {
        const auto& entry = file.authorizers(i);
        (list[i] / "name").needs(entry.name(), api::bad_dns1123_subdomain);
        if (!names.insert(entry.name()).second) (list[i] / "name").duplicate(entry.name());
        const Place at = list[i] / "webhook";
        if (add_step(entry.type(), entry.name(), list[i] / "type", &chain))
            chain.back().webhook =
                open_authorizer(loop, proxy, read_webhook_options(entry, at),
                                entry.webhook().connectioninfo().kubeconfigfile(),
                                at / "connectionInfo" / "kubeConfigFile");
        else if (entry.has_webhook())
            at.forbidden("may only be specified when type=Webhook");
    }
    TRY_VOID(first_error(errors));
    return chain;
}

base::Result<AuthorizerChain> chain_from_flags(base::Loop& loop, const EgressProxy& proxy,
                                               const AuthorizationOptions& flags) {
    kinds::FieldErrors errors;
    const Place kubeconfig("--authorization-webhook-config-file", &errors);
    AuthorizerChain chain;
    for (const auto& mode : flags.modes)
        if (add_step(mode, mode == "Webhook" ? "default" : boost::to_lower_copy(mode),
                     Place("--authorization-mode", &errors), &chain))
            chain.back().webhook = open_authorizer(
                loop, proxy,
                {"default", flags.webhook_version, flags.authorized_ttl, flags.unauthorized_ttl},
                flags.webhook_kubeconfig, kubeconfig);
    if (!flags.webhook_kubeconfig.empty() && std::ranges::count(flags.modes, "Webhook") == 0)
        kubeconfig.forbidden("requires Webhook in --authorization-mode");
    TRY_VOID(first_error(errors));
    return chain;
}

}  // namespace

base::Status configure_authorizer(base::Loop& loop, const AuthorizationOptions& options,
                                  const EgressProxy& proxy, Authorizer& authorizer,
                                  ReloadedFile& file,
                                  const base::SharedCache<AccessDecision>& decisions) {
    const auto set_chain = [&authorizer, decisions](AuthorizerChain chain, std::string_view text) {
        for (const AuthorizerStep& step : chain)
            if (step.webhook) step.webhook->share(decisions, base::sha256(text) + step.name);
        authorizer.set_chain(std::move(chain));
    };
    if (options.config_file.empty()) {
        TRY(auto chain, chain_from_flags(loop, proxy, options));
        if (!chain.empty()) set_chain(std::move(chain), "");
        return {};
    }
    if (options != AuthorizationOptions{.config_file = options.config_file})
        return base::invalid_argument(
            "--authorization-config excludes --authorization-mode and --authorization-webhook-*");
    auto apply = [&loop, &authorizer, proxy, set_chain,
                  is_reload = false](const std::string& text) mutable -> base::Status {
        TRY(auto chain, chain_from_file(loop, proxy, text));
        for (const auto type : {StepType::kNode, StepType::kRbac, StepType::kAlwaysAllow})
            if (is_reload && authorizer.has(type) !=
                                 (std::ranges::count(chain, type, &AuthorizerStep::type) > 0))
                return base::invalid_argument(
                    "authorizers: adding or removing Node, RBAC or AlwaysAllow requires a restart");
        set_chain(std::move(chain), text);
        is_reload = true;
        return {};
    };
    return file.follow(options.config_file, apply);
}

}  // namespace apiserver
