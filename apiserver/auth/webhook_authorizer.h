#pragma once
// WebhookAuthorizer: sends SubjectAccessReviews to one webhook, and caches its responses. API loop.

#include <memory>
#include <string>
#include <vector>

#include "apiserver/admission/write.h"
#include "apiserver/auth/rbac.h"
#include "apiserver/external/webhook_client.h"
#include "base/lru_cache.h"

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
    void close() { client_->close(); }

  private:
    static constexpr std::size_t kCacheBytes = 4 << 20;

    AccessDecision on_failure(const base::Error& error) const;

    const Options options_;
    const std::unique_ptr<WebhookClient> client_;
    base::LruCache<AccessDecision> cache_{kCacheBytes};
    bool is_failing_ = false;
};

}  // namespace apiserver
