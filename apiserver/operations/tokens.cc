#include "apiserver/operations/tokens.h"

#include <fmt/format.h>

#include "api/proto/authentication_v1.pb.h"
#include "api/proto/core_v1_config.pb.h"
#include "api/proto/core_v1_node.pb.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/scheme.h"
#include "api/status.h"
#include "api/util.h"
#include "apiserver/admission/admission.h"
#include "base/random.h"

namespace apiserver {

namespace core = api::core;
using api::authentication::TokenRequest;
using Ref = api::TokenClaims::Ref;

namespace {

constexpr std::int64_t kDefaultSeconds = 3600;
constexpr std::int64_t kLeastSeconds = 600;
constexpr std::int64_t kMostSeconds = std::int64_t{1} << 32;
// What admission asks for in the volumes that it adds, and what such tokens get.
constexpr std::int64_t kMountedSeconds = 3607;
constexpr std::int64_t kExtendedSeconds = 365 * 24 * 3600;

// Fills in what the request leaves out, and refuses what cannot be.
base::Status complete(const core::ServiceAccount& account, const ServiceAccountTokens& tokens,
                      TokenRequest* request) {
    auto* m = request->mutable_metadata();
    const auto& own = account.metadata();
    std::vector<api::FieldError> errors;
    if (!m->name().empty() && m->name() != own.name())
        errors.push_back(api::FieldError::invalid(
            "metadata.name", m->name(), "must match the service account name if specified"));
    if (!m->namespace_().empty() && m->namespace_() != own.namespace_())
        errors.push_back(
            api::FieldError::invalid("metadata.namespace", m->namespace_(),
                                     "must match the service account namespace if specified"));
    if (!errors.empty()) return api::invalid(kTokenRequestType, own.name(), errors);
    if (!m->uid().empty() && m->uid() != own.uid())
        return api::conflict("TokenRequest.authentication.k8s.io", own.name(),
                             fmt::format("the UID in the token request ({}) does not match the UID "
                                         "of the service account ({})",
                                         m->uid(), own.uid()));
    m->set_name(own.name());
    m->set_namespace_(own.namespace_());
    m->set_uid(own.uid());
    *m->mutable_creationtimestamp() = api::to_time(api::wall_now());
    request->clear_status();

    auto* spec = request->mutable_spec();
    if (spec->audiences().empty())
        spec->mutable_audiences()->Assign(tokens.settings().audiences.begin(),
                                          tokens.settings().audiences.end());
    const std::int64_t seconds = spec->expirationseconds();
    if (seconds < kLeastSeconds)
        errors.push_back(api::FieldError::invalid(
            "spec.expirationSeconds", seconds, "may not specify a duration less than 10 minutes"));
    if (seconds > kMostSeconds)
        errors.push_back(
            api::FieldError::invalid("spec.expirationSeconds", seconds,
                                     "may not specify a duration larger than 2^32 seconds"));
    return errors.empty() ? base::Status() : api::invalid(kTokenRequestType, "", errors);
}

constexpr const char* kOtherUid =
    "the UID in the bound object reference ({}) does not match the UID in record. The object might "
    "have been deleted and then recreated";

Ref ref_to(const api::Message& object) {
    return {api::meta_of(object).name(), api::meta_of(object).uid()};
}

// Says in `claims` what the token shall be bound to.
base::Status bind_token(Registry& registry, const TokenRequest* request, api::TokenClaims* claims) {
    if (!request->spec().has_boundobjectref()) return {};
    const auto& ref = request->spec().boundobjectref();
    const auto* resource = ref.apiversion() == "v1" ? api::find_kind("v1", ref.kind()) : nullptr;
    if (resource == nullptr ||
        (ref.kind() != "Pod" && ref.kind() != "Secret" && ref.kind() != "Node")) {
        const auto [group, version] = api::split_api_version(ref.apiversion());
        return api::bad_request(fmt::format(
            "cannot bind token to object of type {}/{}, Kind={}{}", group, version, ref.kind(),
            ref.kind().ends_with("WebhookConfiguration")
                ? " (feature gate APIServerWebhookAuthenticationToken is disabled)"
                : ""));
    }
    const std::string ns = resource->namespaced ? claims->namespace_name : "";
    TRY(const CachedPtr found, registry.get_cached(*resource, ns, ref.name()));
    const api::ObjectPtr object = found->object();
    if (ref.kind() == "Secret") claims->secret = ref_to(*object);
    if (ref.kind() == "Node") claims->node = ref_to(*object);
    if (ref.kind() == "Pod") {
        const auto pod = api::as<core::Pod>(object);
        if (pod->spec().serviceaccountname() != claims->account.name)
            return api::bad_request(
                fmt::format("cannot bind token for serviceaccount \"{}\" to pod running with "
                            "different serviceaccount name.",
                            claims->account.name));
        claims->pod = ref_to(*pod);
        const std::string& name = pod->spec().nodename();
        const auto& nodes = api::resource_of<core::Node>();
        const auto node = registry.caches().of(nodes).find(nodes.storage_key("", name));
        if (!name.empty()) claims->node = Ref{name, node ? node->uid() : ""};
    }
    if (!ref.uid().empty() && ref.uid() != api::meta_of(*object).uid())
        return api::conflict(ref.kind(), ref.name(),
                             fmt::format(fmt::runtime(kOtherUid), ref.uid()));
    return {};
}

// How long the token holds; the request is told of less where its clients must ask again earlier.
void set_times(const ServiceAccountTokens& tokens, TokenRequest* request,
               std::vector<std::string>* warnings, api::TokenClaims* claims) {
    const auto& settings = tokens.settings();
    std::int64_t seconds = request->spec().expirationseconds();
    const std::int64_t signer_limit = tokens.keys()->max_token_seconds;
    const std::int64_t limit =
        settings.max_expiration_seconds > 0 ? settings.max_expiration_seconds : signer_limit;
    if (seconds > limit) {
        if (warnings != nullptr)
            warnings->push_back(
                fmt::format("requested expiration of {} seconds shortened to {} seconds", seconds,
                            limit));
        seconds = limit;
        request->mutable_spec()->set_expirationseconds(seconds);
    }
    const auto now = api::wall_now();
    claims->issued = claims->not_before = api::to_time(now).seconds();
    claims->expires = claims->issued + seconds;
    const bool own_audiences =
        common_audiences(claims->audiences, settings.audiences).size() == claims->audiences.size();
    if (settings.extend_expiration && claims->pod && seconds == kMountedSeconds && own_audiences) {
        claims->warn_after = claims->expires;
        claims->expires = claims->issued + std::min(kExtendedSeconds, signer_limit);
    }
    *request->mutable_status()->mutable_expirationtimestamp() =
        api::to_time(now + std::chrono::seconds(seconds));
}

}  // namespace

base::Task<api::ObjectPtr> request_token(Registry& registry, ServiceAccountTokens& tokens,
                                         std::string namespace_name, std::string name,
                                         api::ObjectPtr object, WriteContext context) {
    const auto found =
        co_await registry.get(api::resource_of<core::ServiceAccount>(), namespace_name, name);
    if (!found && !api::is_not_found(found.error())) co_return found.error();
    auto request = api::copy(*api::as<TokenRequest>(object));
    if (!request->spec().has_expirationseconds())
        request->mutable_spec()->set_expirationseconds(kDefaultSeconds);
    const AdmittedWrite write{&api::resource_of<core::ServiceAccount>(),
                              "token",
                              "CREATE",
                              name,
                              namespace_name,
                              request,
                              nullptr};
    // Admission and bind_token() both read the pod, and share one decoding.
    const auto pod = registry.get_cached(api::resource_of<core::Pod>(), namespace_name,
                                         request->spec().boundobjectref().name());
    const api::ObjectPtr decoded = pod ? (*pod)->object() : nullptr;
    CO_TRY_VOID(co_await registry.admission().admit_request(write, context));
    // Only now, so that a node cannot probe for ServiceAccounts.
    if (!found) co_return found.error();
    const auto account = api::as<core::ServiceAccount>((*found)->object());
    CO_TRY_VOID(complete(*account, tokens, request.get()));
    CO_TRY_VOID(co_await registry.admission().confirm_request(write, context));
    api::TokenClaims claims;
    claims.subject = api::service_account_user(namespace_name, name);
    claims.id = base::random_uuid();
    claims.namespace_name = namespace_name;
    claims.account = ref_to(*account);
    claims.audiences.assign(request->spec().audiences().begin(), request->spec().audiences().end());
    // The caches may have been reset while a webhook was called.
    if (!registry.caches().ready()) CO_TRY_VOID(co_await registry.caches().wait_fresh());
    CO_TRY_VOID(bind_token(registry, request.get(), &claims));
    if (!tokens.is_ready())
        co_return api::service_unavailable("the external signer has not returned its keys yet");
    set_times(tokens, request.get(), context.warnings, &claims);
    auto token = co_await tokens.issue(std::move(claims));
    if (!token) co_return api::internal("failed to generate token: " + token.error().message);
    request->mutable_status()->set_token(std::move(*token));
    co_return api::ObjectPtr(std::move(request));
}

}  // namespace apiserver
