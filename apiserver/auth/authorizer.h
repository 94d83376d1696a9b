#pragma once
// Authorizer: the chain of authorizers, by default Node and RBAC. The first one that allows or
// denies a request decides. Members of system:masters skip the chain. API loop.

#include <map>
#include <optional>
#include <string>

#include "apiserver/auth/node_authorizer.h"
#include "apiserver/auth/rbac.h"

namespace apiserver {

class WebhookAuthorizer;

struct AuthorizerStep {
    enum class Type { kNode, kRbac, kAlwaysAllow, kAlwaysDeny, kWebhook };
    Type type;
    std::string name;
    std::shared_ptr<WebhookAuthorizer> webhook = nullptr;
};
using AuthorizerChain = std::vector<AuthorizerStep>;

class Authorizer {
  public:
    explicit Authorizer(CacheSet& caches);

    // Requests in progress finish with the previous chain.
    void set_chain(AuthorizerChain chain);
    bool has(AuthorizerStep::Type type) const;
    // From here on, a request that needs a webhook's response is denied.
    void close();

    // Decides without waiting; nullopt if the request reaches a webhook.
    std::optional<AccessDecision> decide(const User& user, const AccessRequest& request) const;
    base::Awaitable<AccessDecision> authorize(User user, AccessRequest request) const;
    // Unless it is allowed: Forbidden, or Internal if an authorizer failed.
    static base::Status status_of(const AccessDecision& decision, const User& user,
                                  const AccessRequest& request);
    base::Task<void> check(User user, AccessRequest request) const;

    // For the rules that a user holds. Decisions come from the chain.
    const RbacAuthorizer& rbac() const { return rbac_; }

  private:
    AccessDecision ask(AuthorizerStep::Type type, const User& user,
                       const AccessRequest& request) const;

    NodeAuthorizer nodes_;
    RbacAuthorizer rbac_;
    std::shared_ptr<const AuthorizerChain> chain_;
};

// Authorization for code that cannot suspend, such as CEL expressions. A check that needs a webhook
// fails for now and becomes pending. The owner then discards the code's result, calls resolve() and
// runs the code again, so that code must have no side effects.
class AccessChecks {
  public:
    explicit AccessChecks(const Authorizer& authorizer) : authorizer_(authorizer) {}

    AccessDecision authorize(const User& user, const AccessRequest& request);
    bool is_pending() const { return pending_ != nullptr; }
    base::Awaitable<void> resolve();
    // While `loop` is not null, authorize() is called on another thread, and waits for the
    // authorizer's decision on that loop.
    void set_loop(base::Loop* loop) { loop_ = loop; }

    // Calls `code` until none of its checks is pending, and returns its last result.
    template <class Code>
    base::Awaitable<std::invoke_result_t<Code>> run(Code code) {
        for (;;) {
            auto result = code();
            if (!is_pending()) co_return result;
            co_await resolve();
        }
    }

  private:
    using Decisions = std::map<std::pair<User, AccessRequest>, AccessDecision>;

    const Authorizer& authorizer_;
    base::Loop* loop_ = nullptr;
    Decisions decisions_;
    Decisions::value_type* pending_ = nullptr;
};

}  // namespace apiserver
