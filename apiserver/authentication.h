#pragma once
// Authentication: who a request comes from. A server has one, so its workers share the keys, the
// cached tokens and the bounds on waiting requests. Each worker calls it on its own loop, and the
// objects that a token refers to are looked up in that worker's cache.

#include <memory>
#include <string>
#include <vector>

#include "apiserver/options.h"
#include "apiserver/request/waiter.h"
#include "base/fair_limit.h"
#include "base/shared_cache.h"

namespace apiserver {

class ExternalTokens;
struct RequestContext;
class Worker;

class Authentication {
  public:
    // Both outlive it. `loop` calls the identity providers, and runs start(), close() and join().
    Authentication(base::Loop& loop, const ApiServerOptions& options);
    ~Authentication();

    // Reads the keys and files. `allows_all`: the authorizers include AlwaysAllow.
    base::Status start(bool allows_all);
    // Fails the calls to identity providers.
    void close();
    // After close(), and before destruction.
    base::Awaitable<void> join();

    ServiceAccountTokens& tokens() { return tokens_; }
    base::Task<User> authenticate(Worker* worker, RequestContext* context);
    // The user of a bearer token, and those of `audiences` that it is valid for. Empty `audiences`
    // are this API's. Unauthenticated if it has no user.
    base::Task<Authenticated> authenticate_token(Worker* worker, std::string token,
                                                 std::vector<std::string> audiences, Waiter waiter);

  private:
    // A static, bootstrap or service account token.
    base::Task<Authenticated> authenticate_own_token(Worker* worker, std::string token,
                                                     std::vector<std::string> audiences,
                                                     Waiter waiter);
    base::Task<Authenticated> authenticate_service_account(Worker* worker, std::string token,
                                                           std::vector<std::string> audiences,
                                                           Waiter waiter);
    // Waits until the caches are fresh. Anybody can cause this, so only some may wait at a time.
    base::Task<void> refresh_for_unknown_token(Worker* worker, Waiter waiter);
    void note_legacy_token(Worker* worker, const api::TokenClaims& claims);

    const ApiServerOptions& options_;
    Authenticator authenticator_;
    std::unique_ptr<ExternalSigner> signer_;  // may be null
    ServiceAccountTokens tokens_;
    std::unique_ptr<ExternalTokens> external_tokens_;
    // The Secrets that have been labeled as used, by day and key.
    base::SharedCache<bool> noted_{1 << 20};
    base::FairLimit unknown_tokens_{kWaitingBytes};  // requests that wait for the caches
};

}  // namespace apiserver
