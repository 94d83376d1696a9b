#pragma once
// CacheIndex: what is looked up of a resource's objects by something else than their key. It
// follows the events of one cache, so that a look-up costs what it finds. API loop; the cache
// outlives it.

#include "apiserver/cache/object_cache.h"

namespace apiserver {

class CacheIndex : public ObjectCache::Subscriber {
  public:
    CacheIndex(CacheSet& caches, const api::ResourceInfo& resource)
        : cache_(caches.of(resource)) {
        cache_.subscribe(this);
    }
    ~CacheIndex() override { cache_.unsubscribe(this); }
    CacheIndex(const CacheIndex&) = delete;
    CacheIndex& operator=(const CacheIndex&) = delete;

  protected:
    // To be called before each look-up: objects that were loaded, and not told of, are added.
    void refresh() {
        if (built_) return;
        clear();
        for (const auto& [key, object] : cache_.objects())
            add(object);
        built_ = true;
    }

  private:
    virtual void add(const CachedPtr& object) = 0;
    virtual void remove(const CachedPtr& object) = 0;
    virtual void clear() = 0;

    void on_event(const CacheEventPtr& event) final {
        if (!built_) return;
        if (event->previous) remove(event->previous);
        if (event->object) add(event->object);
    }
    void on_reset() final { built_ = false; }

    ObjectCache& cache_;
    bool built_ = false;
};

}  // namespace apiserver
