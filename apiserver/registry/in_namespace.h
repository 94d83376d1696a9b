#pragma once
// Admission reads a Namespace from the cache, which can be arbitrarily old by the time that the
// transaction runs. So each create is conditional on its Namespace: once that is terminating, the
// datastore takes no new object in it, and the namespace controller's lists are complete. API loop.

#include <string>

#include "apiserver/registry/registry.h"

namespace apiserver {

// The Namespace that a create depends on. It is empty for other writes.
class NamespacePin {
  public:
    // Pins the cached Namespace, unless a live one is pinned already. Call it before admission, and
    // again afterwards, because admission waits for a Namespace that the cache still lacks.
    void pin(CacheSet& caches, const std::string& name);
    // Makes `txn` conditional on the pinned revision. Does nothing if the pin is empty.
    void require(etcdserverpb::TxnRequest* txn) const;
    // After such a transaction has failed: whether that was because the Namespace has changed in a
    // way that still allows the create. The new revision is then pinned. Returns NotFound if it is
    // gone, Forbidden if it is terminating, and Conflict if another one has its name. `resource`
    // and `object` name the new object in these errors.
    base::Task<bool> follow(Registry* registry, std::string resource, std::string object);

  private:
    std::string name_;
    std::string key_;
    CachedPtr pinned_;  // not terminating; null if the cache had no such Namespace
};

}  // namespace apiserver
