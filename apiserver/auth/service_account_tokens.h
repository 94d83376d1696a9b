#pragma once
// The tokens that this API server signs for service accounts and takes from them. What is signed
// stands here; whether the account, and what a token is bound to, are still there is asked for at
// each use (account_of). Any thread.

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "api/service_account.h"
#include "apiserver/request/user.h"
#include "apiserver/defaults.h"
#include "base/coro.h"
#include "base/jws.h"
#include "base/shared_cache.h"

namespace apiserver {

// What kube-apiserver's flags of the same names say.
struct TokenSettings {
    std::vector<std::string> issuers;    // the first one's name stands in new tokens; all are taken
    std::string signing_key;             // PEM; empty: none are signed
    std::vector<std::string> keys;       // PEM, to check with; empty: the signing key
    std::vector<std::string> audiences;  // of this API; empty: the issuers
    std::string jwks_uri;                // empty: this server's
    std::int64_t max_expiration_seconds = 0;  // 0: none
    // Tokens that are mounted by default hold a year, for clients that read them only once.
    bool extend_expiration = kExtendsTokensByDefault;
    std::string signing_endpoint;  // a Unix socket, instead of signing_key and keys
};

// The keys that verify tokens.
struct TokenKeys {
    struct Key {
        std::string id;
        base::JwsKey key;
        bool is_published = true;  // in OIDC discovery
    };
    std::vector<Key> all;
    // An external signer sets these.
    std::string digest;  // of `all`
    std::optional<base::SteadyTime> refresh_at;
    std::int64_t max_token_seconds = INT64_MAX;

    bool contains(std::string_view id) const;
};

class ExternalSigner;

class ServiceAccountTokens {
  public:
    // Without keys: takes and signs none.
    ServiceAccountTokens() = default;
    // InvalidArgument says what is wrong with the keys or missing. `external` is that of
    // signing_endpoint, and outlives the result.
    static base::Result<ServiceAccountTokens> open(TokenSettings settings,
                                                   ExternalSigner* external = nullptr);

    bool can_sign() const { return signer_ || external_ != nullptr; }
    std::shared_ptr<const TokenKeys> keys() const;
    // False until an external signer has returned its keys.
    bool is_ready() const { return external_ == nullptr || !keys()->all.empty(); }
    const TokenSettings& settings() const { return settings_; }
    // Signs `claims` as the first issuer.
    base::Result<std::string> sign(api::TokenClaims claims) const;
    // The same, but with the external signer if there is one.
    base::Task<std::string> issue(api::TokenClaims claims) const;

    // The claims of a token that one of the keys signed for one of the issuers. Errors say what is
    // wrong. Claims that were found good are kept, as checking a signature takes long.
    // NotFound if an external signer has not listed the key, and Unavailable unless is_ready().
    base::Result<std::shared_ptr<const api::TokenClaims>> read(std::string_view token);

    // OpenID Connect discovery, for those who check tokens by themselves. "" where the issuer is no
    // https URL, as the standard demands. `address`: host:port of this server.
    std::string openid_configuration(std::string_view address) const;
    std::string openid_keys() const;

  private:
    static constexpr std::size_t kCacheBytes = 8 << 20;

    TokenSettings settings_;
    std::optional<base::JwsKey> signer_;
    ExternalSigner* external_ = nullptr;
    std::shared_ptr<TokenKeys> keys_ = std::make_shared<TokenKeys>();  // without external_
    // By the digests of the token and the keys.
    base::SharedCache<std::shared_ptr<const api::TokenClaims>> known_{kCacheBytes};
};

// Those of `wanted` that a token for `audiences` is good for.
std::vector<std::string> common_audiences(const std::vector<std::string>& audiences,
                                          const std::vector<std::string>& wanted);

// An object by namespace and name; null when there is none.
using FindObject = std::function<api::ObjectPtr(
    const api::ResourceInfo& resource, std::string_view namespace_name, std::string_view name)>;
// The user that a token's claims make, if its times hold (`now`: seconds since 1970), and the
// account and what the token is bound to are there with the same uids. Errors say what is not so:
// NotFound for the objects, which may only be too new for `find`, Unauthenticated for the times.
// `token` is the whole text: a secret may hold another by now.
base::Result<User> account_of(const api::TokenClaims& claims, std::string_view token,
                              std::int64_t now, const FindObject& find);

}  // namespace apiserver
