#pragma once
// ExternalTokens: authenticates the bearer tokens that this cluster did not issue, by the JWT
// authenticators and then by the token webhook. Any worker may authenticate, and checks signatures
// itself. All else runs on `loop`, including the calls to other servers.

#include <atomic>
#include <map>
#include <memory>
#include <optional>

#include "apiserver/auth/authentication_config.h"
#include "apiserver/auth/service_account_tokens.h"
#include "apiserver/external/single_flight.h"
#include "apiserver/external/webhook_client.h"
#include "base/shared_cache.h"

namespace apiserver {

class IssuerKeys;

class ExternalTokens {
  public:
    // The arguments outlive it. `own` has the API's audiences.
    ExternalTokens(base::Loop& loop, const AuthenticationOptions& options,
                   const TokenSettings& own);

    // Reads the files. Errors name the flag. An issuer that is down is no error.
    base::Status start(const Egress& egress);
    // Fails the calls in progress.
    void close();
    // After close(), and before destruction.
    base::Awaitable<void> join() { return tasks_.stop(); }

    bool is_enabled() { return !issuers_.lock()->empty() || webhook_ != nullptr; }
    // Whether --authentication-config has an `anonymous` section, and what that allows.
    bool configures_anonymous() const { return anonymous_.has_value(); }
    bool allows_anonymous(std::string_view path) const;

    // Empty `audiences` are the API's. Returns `otherwise` if no authenticator is responsible.
    // TooManyRequests if the waiter would exceed its share, and else Unauthenticated.
    base::Task<Authenticated> authenticate(std::string token, std::vector<std::string> audiences,
                                           Waiter waiter, base::Error otherwise);

  private:
    struct Issuer;
    using Issuers = std::map<std::string, std::shared_ptr<const Issuer>>;
    static constexpr std::size_t kCacheBytes = 4 << 20;

    base::Status apply(AuthenticationConfig config);
    // Sets `pending_`. Fails until the keys of all new issuers have been fetched.
    base::Status prepare_keys(const AuthenticationConfig& config);
    void refresh_keys();
    // NotFound unless the token names a configured issuer.
    base::Task<User> verify_jwt(std::string token, Waiter waiter);
    base::Task<Authenticated> review_token(std::string token, std::vector<std::string> audiences,
                                           std::string cache_key);

    base::Loop& loop_;
    const AuthenticationOptions& options_;
    const TokenSettings& own_;
    Egress egress_;
    base::Guarded<Issuers> issuers_;  // by URL
    // By URL: the new issuers of a configuration that waits for their keys.
    std::map<std::string, std::shared_ptr<IssuerKeys>> pending_;

    std::optional<files::Anonymous> anonymous_;
    std::atomic<std::uint64_t> generation_ = 0;  // of the configuration
    std::unique_ptr<WebhookClient> webhook_;
    SingleFlight<Authenticated> reviews_;
    bool webhook_is_failing_ = false;
    // By digest. Rejections are kept apart, so that a flood of them evicts no valid token.
    base::SharedCache<User> verified_{kCacheBytes};
    base::SharedCache<Authenticated> accepted_{kCacheBytes};
    base::SharedCache<base::Error> rejected_{kCacheBytes};
    ReloadedFile file_;
    base::Timer timer_;
    base::TaskGroup tasks_;
};

}  // namespace apiserver
