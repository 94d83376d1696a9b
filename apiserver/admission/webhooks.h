#pragma once
// Webhooks: other servers that a write is shown to. Mutating ones are asked one after the other, in
// the order of their configurations' names, and may patch the object; those that ask for it see it
// again when it was changed after them. Validating ones are asked at the same time. Only writes
// that a webhook's rules ask for wait for it, and no longer than its timeout. API loop.

#include <memory>
#include <set>
#include <vector>

#include "apiserver/admission/review.h"
#include "apiserver/admission/webhook.h"
#include "apiserver/external/webhook_calls.h"
#include "apiserver/cache/object_cache.h"

namespace apiserver {

class Webhooks {
  public:
    explicit Webhooks(Registry& registry)
        : registry_(registry), calls_(registry.caches(), "kube-apiserver-admission") {}

    // Whether the rules of any webhook match. `write` needs no objects.
    bool may_see(const AdmittedWrite& write);

    // Which of the mutating ones have been asked about a write.
    struct Round {
        std::set<const Webhook*> asked;
        std::set<const Webhook*> again;  // the object has changed since
        api::ObjectPtr output;           // of the first round; plugins may change it afterwards
        bool is_second = false;
    };
    // Changes `write.object`. Answers whether the built-in plug-ins, and then this in a second
    // round, are to look at it again.
    base::Task<bool> mutate(AdmittedWrite write, Round* round, const WriteContext& context);
    // The error of the first one that refuses.
    base::Task<void> validate(AdmittedWrite write, const WriteContext& context);

    WebhookCalls& calls() { return calls_; }

  private:
    // Those of one kind of configuration, read anew when these change.
    struct List {
        std::vector<CachedPtr> read_from;
        std::shared_ptr<const std::vector<api::ObjectPtr>> manifests;
        std::vector<std::shared_ptr<const Webhook>> webhooks;
    };
    template <class Configuration>
    const std::vector<std::shared_ptr<const Webhook>>& current(List* list);

    // Null: it is none of this webhook's affairs. An error for conditions that break.
    base::Task<const api::ResourceInfo*> wanted_as(const Webhook& webhook,
                                                   const AdmittedWrite& write,
                                                   const WriteContext& context) const;
    // What it answered; nullopt where nobody minds that it did not, or it was not asked. `round`:
    // null for a validating one.
    base::Task<std::optional<Verdict>> ask(std::shared_ptr<const Webhook> webhook,
                                           AdmittedWrite write, const Round* round,
                                           const WriteContext& context);
    base::Task<void> validate_one(std::shared_ptr<const Webhook> webhook, AdmittedWrite write,
                                  const WriteContext& context);
    base::Task<Verdict> call(std::shared_ptr<const Webhook> webhook, boost::json::object request,
                             net::Headers headers);

    Registry& registry_;
    WebhookCalls calls_;
    List mutating_;
    List validating_;
};

}  // namespace apiserver
