#include "apiserver/auth/service_account_tokens.h"

#include <fmt/format.h>
#include <openssl/crypto.h>

#include <algorithm>
#include <boost/json.hpp>
#include <set>

#include "api/codec/bounded.h"
#include "api/codec/json.h"
#include "api/codec/server_json.h"
#include "api/proto/core_v1_config.pb.h"
#include "api/proto/core_v1_node.pb.h"
#include "api/proto/core_v1_pod.pb.h"
#include "apiserver/auth/external_signer.h"
#include "base/sha256.h"

namespace apiserver {

namespace core = api::core;
namespace json = boost::json;

namespace {

constexpr std::chrono::minutes kClaimsLifetime{10};
// Clocks differ, and what ends has a moment to finish. As upstream.
constexpr std::int64_t kLeewaySeconds = 60;

// What a token names is not there, or is another by now.
base::Error gone(std::string why) {
    return base::not_found(std::move(why));
}

// The key's name in the token's header; "" when it has none.
std::string key_id(const std::string& header) {
    const auto value = api::parse_json(header, api::Budget()).value_or(nullptr);
    return api::string_member(value, "kid");
}

}  // namespace

bool TokenKeys::contains(std::string_view id) const {
    return std::ranges::count(all, id, &Key::id) > 0;
}

std::shared_ptr<const TokenKeys> ServiceAccountTokens::keys() const {
    return external_ != nullptr ? external_->keys() : keys_;
}

base::Result<ServiceAccountTokens> ServiceAccountTokens::open(TokenSettings settings,
                                                              ExternalSigner* external) {
    if (external != nullptr && !(settings.signing_key.empty() && settings.keys.empty()))
        return base::invalid_argument(
            "--service-account-signing-endpoint cannot be combined with "
            "--service-account-signing-key-file or --service-account-key-file");
    ServiceAccountTokens out;
    out.external_ = external;
    auto& all = out.keys_->all;
    if (!settings.signing_key.empty()) {
        auto keys = base::JwsKey::read_all(settings.signing_key);
        if (!keys) return keys.error().with_context("--service-account-signing-key-file");
        if (!keys->front().can_sign())
            return base::invalid_argument(
                "--service-account-signing-key-file: expected a private key, found a public key");
        out.signer_ = keys->front();
    }
    for (const auto& pem : settings.keys) {
        auto keys = base::JwsKey::read_all(pem);
        if (!keys) return keys.error().with_context("--service-account-key-file");
        for (const auto& key : *keys)
            all.push_back({key.id(), key});
    }
    if (all.empty() && out.signer_) all.push_back({out.signer_->id(), *out.signer_});
    if ((out.can_sign() || !all.empty()) && settings.issuers.empty())
        return base::invalid_argument(
            "--service-account-issuer is required when service account keys are set");
    if (settings.audiences.empty()) settings.audiences = settings.issuers;
    out.settings_ = std::move(settings);
    return out;
}

base::Result<std::string> ServiceAccountTokens::sign(api::TokenClaims claims) const {
    if (!signer_)
        return base::Error(base::Code::kFailedPrecondition,
                           "cannot issue tokens: --service-account-signing-key-file is not set");
    claims.issuer = settings_.issuers.front();
    return api::sign_token(*signer_, claims);
}

base::Task<std::string> ServiceAccountTokens::issue(api::TokenClaims claims) const {
    if (external_ == nullptr) co_return sign(std::move(claims));
    claims.issuer = settings_.issuers.front();
    co_return co_await external_->sign(api::claims_json(claims));
}

base::Result<std::shared_ptr<const api::TokenClaims>> ServiceAccountTokens::read(
    std::string_view token) {
    const auto current = keys();
    if (current->all.empty() && external_ == nullptr)
        return unauthenticated("service account tokens are not enabled");
    const std::string digest = base::sha256(token) + current->digest;
    if (const auto known = known_.find(digest)) return *known;

    const auto parts = base::split_jws(token);
    if (!parts) return unauthenticated("not a service account token");
    TRY(auto claims, api::parse_claims(parts->payload));
    if (!claims.legacy() &&
        std::ranges::find(settings_.issuers, claims.issuer) == settings_.issuers.end())
        return unauthenticated(fmt::format("token issuer \"{}\" is invalid", claims.issuer));
    const std::string id = key_id(parts->header);
    if (current->all.empty())
        return base::unavailable("the external signer has not returned its keys yet");
    if (external_ != nullptr && !id.empty() && !current->contains(id))
        return base::not_found("invalid signature: unknown key ID");
    const bool good = std::ranges::any_of(current->all, [&](const TokenKeys::Key& one) {
        return (id.empty() || id == one.id) &&
               one.key.verifies(parts->signed_text, parts->signature);
    });
    if (!good) return unauthenticated("invalid signature");
    const std::size_t bytes =
        sizeof claims + parts->payload.size() + base::heap_bytes(claims.audiences);
    auto out = std::make_shared<const api::TokenClaims>(std::move(claims));
    known_.put(digest, out, bytes, kClaimsLifetime);
    return out;
}

std::string ServiceAccountTokens::openid_configuration(std::string_view address) const {
    const auto current = keys();
    if (current->all.empty() || !settings_.issuers.front().starts_with("https://")) return {};
    std::set<std::string> methods;
    for (const auto& one : current->all)
        if (one.is_published) methods.insert(one.key.method());
    json::object out;
    out["issuer"] = settings_.issuers.front();
    out["jwks_uri"] = settings_.jwks_uri.empty() ? fmt::format("https://{}/openid/v1/jwks", address)
                                                 : settings_.jwks_uri;
    out["response_types_supported"] = json::array(1, "id_token");
    out["subject_types_supported"] = json::array(1, "public");
    out["id_token_signing_alg_values_supported"] = json::array(methods.begin(), methods.end());
    return json::serialize(out);
}

std::string ServiceAccountTokens::openid_keys() const {
    const auto current = keys();
    if (current->all.empty() || !settings_.issuers.front().starts_with("https://")) return {};
    json::array out;
    for (const auto& one : current->all)
        if (one.is_published)
            out.emplace_back(api::parse_server_json(one.key.to_jwk()).value()).at("kid") = one.id;
    return json::serialize(json::object{{"keys", std::move(out)}});
}

std::vector<std::string> common_audiences(const std::vector<std::string>& audiences,
                                          const std::vector<std::string>& wanted) {
    std::vector<std::string> out;
    const std::set<std::string_view> accepted(wanted.begin(), wanted.end());
    for (const auto& audience : audiences)
        if (accepted.contains(audience)) out.push_back(audience);
    return out;
}

namespace {

base::Status check_times(const api::TokenClaims& claims, std::int64_t now) {
    if (claims.expires != 0 && now - kLeewaySeconds > claims.expires)
        return unauthenticated("service account token has expired");
    if (now + kLeewaySeconds < claims.not_before)
        return unauthenticated("service account token is not valid yet");
    if (now + kLeewaySeconds < claims.issued)
        return unauthenticated("service account token is issued in the future");
    return {};
}

bool is_gone(const api::Message& object, std::int64_t now) {
    return api::is_deleting(object) &&
           api::meta_of(object).deletiontimestamp().seconds() < now - kLeewaySeconds;
}

// That what a token is bound to is there and the same. `what` names it in errors.
base::Status check_bound(const api::ObjectPtr& object, const api::TokenClaims::Ref& ref,
                         std::string_view what, std::int64_t now) {
    if (!object || is_gone(*object, now)) return gone("service account token has been invalidated");
    if (api::meta_of(*object).uid() != ref.uid)
        return gone(fmt::format("{} UID ({}) does not match service account {} ref claim ({})",
                                what, api::meta_of(*object).uid(), what, ref.uid));
    return {};
}

// Its text must be the one in the secret: who writes another there takes this one back.
base::Status check_legacy(const api::TokenClaims& claims, std::string_view token,
                          const FindObject& find) {
    const auto secret = api::as<core::Secret>(
        find(api::resource_of<core::Secret>(), claims.namespace_name, claims.secret->name));
    if (!secret || api::is_deleting(*secret)) return gone("Token has been invalidated");
    const auto held = secret->data().find("token");
    if (held == secret->data().end() || held->second.size() != token.size() ||
        CRYPTO_memcmp(held->second.data(), token.data(), token.size()) != 0)
        return gone("Token does not match server's copy");
    if (!api::label(*secret, api::kInvalidSinceLabel).empty())
        return gone(fmt::format("the token in secret {}/{} has been marked invalid",
                                claims.namespace_name, claims.secret->name));
    return {};
}

base::Status check_objects(const api::TokenClaims& claims, std::string_view token, std::int64_t now,
                           const FindObject& find) {
    const std::string& ns = claims.namespace_name;
    const auto account = find(api::resource_of<core::ServiceAccount>(), ns, claims.account.name);
    if (!account) return gone(fmt::format("serviceaccount \"{}\" not found", claims.account.name));
    if (api::meta_of(*account).uid() != claims.account.uid)
        return gone(fmt::format("service account UID ({}) does not match claim ({})",
                                api::meta_of(*account).uid(), claims.account.uid));
    if (is_gone(*account, now))
        return gone(fmt::format("service account {}/{} has been deleted", ns, claims.account.name));
    if (claims.legacy()) return check_legacy(claims, token, find);
    if (claims.secret)
        TRY_VOID(check_bound(find(api::resource_of<core::Secret>(), ns, claims.secret->name),
                             *claims.secret, "secret", now));
    if (claims.pod)
        TRY_VOID(check_bound(find(api::resource_of<core::Pod>(), ns, claims.pod->name), *claims.pod,
                             "pod", now));
    // A pod's node is told, and may have gone.
    if (claims.node && !claims.pod)
        TRY_VOID(check_bound(find(api::resource_of<core::Node>(), "", claims.node->name),
                             *claims.node, "node", now));
    return {};
}

}  // namespace

base::Result<User> account_of(const api::TokenClaims& claims, std::string_view token,
                              std::int64_t now, const FindObject& find) {
    TRY_VOID(check_times(claims, now));
    TRY_VOID(check_objects(claims, token, now, find));
    User user{claims.subject, claims.account.uid,
              api::service_account_groups(claims.namespace_name)};
    user.groups.emplace_back(kAuthenticatedGroup);
    auto tell = [&user](const char* key, const std::string& value) {
        if (!value.empty())
            user.extra[std::string("authentication.kubernetes.io/") + key] = {value};
    };
    if (!claims.id.empty()) tell("credential-id", "JTI=" + claims.id);
    if (claims.pod) {
        tell("pod-name", claims.pod->name);
        tell("pod-uid", claims.pod->uid);
    }
    if (claims.node) {
        tell("node-name", claims.node->name);
        tell("node-uid", claims.node->uid);
    }
    return user;
}

}  // namespace apiserver
