#include "api/service_account.h"

#include <fmt/format.h>

#include <boost/json.hpp>

#include "api/codec/bounded.h"
#include "api/codec/json.h"

namespace api {

namespace json = boost::json;

namespace {

constexpr std::string_view kUserPrefix = "system:serviceaccount:";
constexpr const char* kLegacyNamespace = "kubernetes.io/serviceaccount/namespace";
constexpr const char* kLegacySecret = "kubernetes.io/serviceaccount/secret.name";
constexpr const char* kLegacyName = "kubernetes.io/serviceaccount/service-account.name";
constexpr const char* kLegacyUid = "kubernetes.io/serviceaccount/service-account.uid";

json::object to_json(const TokenClaims::Ref& ref) {
    json::object out;
    out["name"] = ref.name;
    if (!ref.uid.empty()) out["uid"] = ref.uid;
    return out;
}

json::object bound_claims(const TokenClaims& c) {
    json::object kubernetes;
    kubernetes["namespace"] = c.namespace_name;
    if (c.node) kubernetes["node"] = to_json(*c.node);
    if (c.pod) kubernetes["pod"] = to_json(*c.pod);
    if (c.secret) kubernetes["secret"] = to_json(*c.secret);
    kubernetes["serviceaccount"] = to_json(c.account);
    if (c.warn_after != 0) kubernetes["warnafter"] = c.warn_after;
    json::object out;
    out["aud"] = json::array(c.audiences.begin(), c.audiences.end());
    out["exp"] = c.expires;
    out["iat"] = c.issued;
    out["iss"] = c.issuer;
    out["jti"] = c.id;
    out["kubernetes.io"] = std::move(kubernetes);
    out["nbf"] = c.not_before;
    out["sub"] = c.subject;
    return out;
}

json::object flat_claims(const TokenClaims& c) {
    json::object out;
    out["iss"] = c.issuer;
    out[kLegacyNamespace] = c.namespace_name;
    out[kLegacySecret] = c.secret ? c.secret->name : "";
    out[kLegacyName] = c.account.name;
    out[kLegacyUid] = c.account.uid;
    out["sub"] = c.subject;
    return out;
}

// Some libraries write times with a fraction.
std::int64_t seconds(const json::object& from, std::string_view key) {
    constexpr double kMost = 1e15;
    const auto* value = from.if_contains(key);
    if (value == nullptr || !value->is_number()) return 0;
    if (value->is_int64()) return value->as_int64();
    const double number = value->to_number<double>();
    return number > -kMost && number < kMost ? static_cast<std::int64_t>(number) : 0;
}

std::optional<TokenClaims::Ref> ref(const json::object& from, std::string_view key) {
    const auto* value = from.if_contains(key);
    if (value == nullptr || !value->is_object()) return std::nullopt;
    return TokenClaims::Ref{string_member(value->as_object(), "name"),
                            string_member(value->as_object(), "uid")};
}

// One text, or a list of them.
std::vector<std::string> texts(const json::object& from, std::string_view key) {
    std::vector<std::string> out;
    const auto* value = from.if_contains(key);
    if (value == nullptr) return out;
    if (value->is_string()) out.emplace_back(value->as_string());
    if (value->is_array())
        for (const auto& item : value->as_array())
            if (item.is_string()) out.emplace_back(item.as_string());
    return out;
}

}  // namespace

std::string service_account_user(std::string_view namespace_name, std::string_view name) {
    return fmt::format("{}{}:{}", kUserPrefix, namespace_name, name);
}

std::vector<std::string> service_account_groups(std::string_view namespace_name) {
    return {"system:serviceaccounts", fmt::format("system:serviceaccounts:{}", namespace_name)};
}

std::optional<SplitKey> split_service_account_user(std::string_view user) {
    if (!user.starts_with(kUserPrefix)) return std::nullopt;
    user.remove_prefix(kUserPrefix.size());
    const auto colon = user.find(':');
    if (colon == 0 || colon == user.npos || colon + 1 == user.size() ||
        user.find(':', colon + 1) != user.npos)
        return std::nullopt;
    return SplitKey{std::string(user.substr(0, colon)), std::string(user.substr(colon + 1))};
}

TokenClaims legacy_claims(const Message& account, const Message& secret) {
    const auto& m = meta_of(account);
    TokenClaims out;
    out.issuer = kLegacyTokenIssuer;
    out.subject = service_account_user(m.namespace_(), m.name());
    out.namespace_name = m.namespace_();
    out.account = {m.name(), m.uid()};
    out.secret = TokenClaims::Ref{meta_of(secret).name(), ""};
    return out;
}

std::string claims_json(const TokenClaims& claims) {
    return json::serialize(claims.legacy() ? flat_claims(claims) : bound_claims(claims));
}

base::Result<std::string> sign_token(const base::JwsKey& key, const TokenClaims& claims) {
    const json::object header = {{"alg", key.method()}, {"kid", key.id()}};
    return base::make_jws(
        key, json::serialize(header),
        claims_json(claims));
}

base::Result<TokenClaims> parse_claims(std::string_view payload) {
    const auto value = parse_json(payload, Budget()).value_or(nullptr);
    if (!value.is_object())
        return base::invalid_argument("the token's claims are not a JSON object");
    const auto& from = value.as_object();
    TokenClaims out;
    out.issuer = string_member(from, "iss");
    out.subject = string_member(from, "sub");
    out.audiences = texts(from, "aud");
    out.id = string_member(from, "jti");
    out.issued = seconds(from, "iat");
    out.not_before = seconds(from, "nbf");
    out.expires = seconds(from, "exp");
    if (out.legacy()) {
        out.namespace_name = string_member(from, kLegacyNamespace);
        out.account = {string_member(from, kLegacyName), string_member(from, kLegacyUid)};
        out.secret = TokenClaims::Ref{string_member(from, kLegacySecret), ""};
    } else if (const auto* found = from.if_contains("kubernetes.io");
               found != nullptr && found->is_object()) {
        const auto& kubernetes = found->as_object();
        out.namespace_name = string_member(kubernetes, "namespace");
        out.account = ref(kubernetes, "serviceaccount").value_or(TokenClaims::Ref());
        out.pod = ref(kubernetes, "pod");
        out.node = ref(kubernetes, "node");
        out.secret = ref(kubernetes, "secret");
        out.warn_after = seconds(kubernetes, "warnafter");
    }
    if (out.namespace_name.empty() || out.account.name.empty() || out.account.uid.empty() ||
        out.subject != service_account_user(out.namespace_name, out.account.name))
        return base::invalid_argument("the token's claims do not name a service account");
    return out;
}

std::string day_of(std::chrono::system_clock::time_point time) {
    const std::chrono::year_month_day date(std::chrono::floor<std::chrono::days>(time));
    return fmt::format("{:04}-{:02}-{:02}", int(date.year()), unsigned(date.month()),
                       unsigned(date.day()));
}

}  // namespace api
