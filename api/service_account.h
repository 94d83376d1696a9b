#pragma once
// Service accounts as users, and what their tokens say. Tokens are JSON Web Tokens with
// kube-apiserver's claims: bound ones, which end and may belong to a pod, a node or a secret, and
// the legacy ones in secrets of type kubernetes.io/service-account-token, which do neither. Pure;
// any thread.

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "api/object.h"
#include "base/jws.h"

namespace api {

// "system:serviceaccount:<namespace>:<name>".
std::string service_account_user(std::string_view namespace_name, std::string_view name);
// Without system:authenticated.
std::vector<std::string> service_account_groups(std::string_view namespace_name);
// Nullopt for another user.
std::optional<SplitKey> split_service_account_user(std::string_view user);

inline constexpr std::string_view kLegacyTokenIssuer = "kubernetes/serviceaccount";
inline constexpr const char* kTokenSecretType = "kubernetes.io/service-account-token";
inline constexpr const char* kAccountNameAnnotation = "kubernetes.io/service-account.name";
inline constexpr const char* kAccountUidAnnotation = "kubernetes.io/service-account.uid";
// Of such secrets; their values are days.
inline constexpr const char* kLastUsedLabel = "kubernetes.io/legacy-token-last-used";
inline constexpr const char* kInvalidSinceLabel = "kubernetes.io/legacy-token-invalid-since";
// In kube-system.
inline constexpr const char* kTokenTrackingConfigMap =
    "kube-apiserver-legacy-service-account-token-tracking";
// The form of these dates, in UTC: "2001-02-03". They sort as text.
std::string day_of(std::chrono::system_clock::time_point time);

struct TokenClaims {
    struct Ref {
        std::string name;
        std::string uid;
    };

    std::string issuer;
    std::string subject;                 // the account as a user
    std::vector<std::string> audiences;  // empty: the API server's own
    std::string id;
    // Seconds since 1970; 0: not said.
    std::int64_t issued = 0;
    std::int64_t not_before = 0;
    std::int64_t expires = 0;
    std::int64_t warn_after = 0;
    std::string namespace_name;
    Ref account;
    std::optional<Ref> pod;
    std::optional<Ref> node;  // that it is bound to, or that its pod runs on
    std::optional<Ref> secret;

    // A legacy one names its secret without a uid; its text must be what the secret holds.
    bool legacy() const { return issuer == kLegacyTokenIssuer; }
};

// What a token in `secret` claims.
TokenClaims legacy_claims(const Message& account, const Message& secret);
// A token's payload.
std::string claims_json(const TokenClaims& claims);
// FailedPrecondition when the key cannot sign.
base::Result<std::string> sign_token(const base::JwsKey& key, const TokenClaims& claims);
// Reads a token's payload and checks nothing. InvalidArgument when it is no service account's.
base::Result<TokenClaims> parse_claims(std::string_view payload);

}  // namespace api
