#pragma once
// Converter: custom objects in the version that is asked for, where a webhook converts them. What
// it answered is kept with the object as long as its definition stays the same, and is asked for
// once however many wait for it, on any worker. API loop.

#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "apiserver/external/webhook_calls.h"
#include "apiserver/registry/conversion_review.h"

namespace apiserver {

class Converter {
  public:
    explicit Converter(CacheSet& caches) : calls_(caches, "kube-apiserver") {}
    WebhookCalls& calls() { return calls_; }

    // The objects as `resource` has them, in their order.
    base::Task<std::vector<CachedPtr>> show(std::vector<CachedPtr> objects,
                                            const api::ResourceInfo& resource);
    base::Task<CachedPtr> show(CachedPtr object, const api::ResourceInfo& resource);

    // CacheWatch::Options::convert.
    std::function<base::Task<void>(std::vector<CachedPtr>)> for_watch(
        const api::ResourceInfo& resource);

    // `object`, of the version `from`, as another one has it. Itself where no webhook is needed.
    base::Task<api::ObjectPtr> convert(api::ObjectPtr object, const api::ResourceInfo& from,
                                       const api::ResourceInfo& to);
    base::Task<api::ObjectPtr> to_stored(api::ObjectPtr object, const api::ResourceInfo& from);

  private:
    base::Task<std::vector<api::ObjectPtr>> ask(std::vector<Versioned> objects,
                                                const api::ResourceInfo& to);
    // Has them converted, some at a time; then Cached::in_version() has them.
    base::Task<void> fetch(std::vector<CachedPtr> objects, const api::ResourceInfo& resource);
    base::Task<void> fetch_missing(std::vector<CachedPtr> objects,
                                   const api::ResourceInfo& resource);
    base::Task<void> fetch_some(std::vector<CachedPtr> objects, const api::ResourceInfo& resource);

    WebhookCalls calls_;
};

}  // namespace apiserver
