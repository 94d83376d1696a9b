#pragma once
// WebhookAuthorizer: sends SubjectAccessReviews to one webhook, and caches its responses. API loop.

#include <memory>
#include <string>
#include <vector>

#include "apiserver/auth/rbac.h"
#include "apiserver/external/match_conditions.h"
#include "apiserver/external/webhook_client.h"
#include "base/shared_cache.h"

namespace apiserver {

class WebhookAuthorizer {
  public:
    struct Options {
        std::string name;
        std::string version;  // of SubjectAccessReview
        base::Millis authorized_ttl{};
        base::Millis unauthorized_ttl{};
        base::Millis timeout = std::chrono::seconds(30);
        bool denies_on_failure = false;
        std::vector<MatchCondition> conditions = {};  // over request_variable()
    };
    static const api::cel::Variable& request_variable();

    WebhookAuthorizer(Options options, std::unique_ptr<WebhookClient> client)
        : options_(std::move(options)), client_(std::move(client)) {}

    // The arguments and this object outlive the task.
    base::Awaitable<AccessDecision> authorize(const User& user, const AccessRequest& request);
    // Uses the decisions of all workers. `scope` tells this webhook and its settings from others.
    void share(const base::SharedCache<AccessDecision>& cache, std::string scope) {
        cache_ = cache;
        scope_ = std::move(scope);
    }
    void close() { client_->close(); }

  private:
    AccessDecision on_failure(const base::Error& error) const;

    const Options options_;
    const std::unique_ptr<WebhookClient> client_;
    base::SharedCache<AccessDecision> cache_{0};
    std::string scope_;
    bool is_failing_ = false;
};

}  // namespace apiserver
