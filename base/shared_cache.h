#pragma once
// SharedCache: an LruCache for any thread. Copies refer to the same entries.

#include <memory>
#include <optional>

#include "base/guarded.h"
#include "base/lru_cache.h"

namespace base {

template <class T>
class SharedCache {
  public:
    explicit SharedCache(std::size_t max_bytes)
        : entries_(std::make_shared<Guarded<LruCache<T>>>(LruCache<T>(max_bytes))) {}

    // A copy of the value. Nullopt if the key is missing or has expired.
    std::optional<T> find(std::string_view key) const {
        const auto entries = entries_->lock();
        const T* const found = entries->find(key);
        return found == nullptr ? std::nullopt : std::optional(*found);
    }
    // As LruCache::put().
    void put(std::string key, T value, std::size_t value_bytes, Millis ttl = Millis::max()) const {
        entries_->lock()->put(std::move(key), std::move(value), value_bytes, ttl);
    }

  private:
    std::shared_ptr<Guarded<LruCache<T>>> entries_;
};

}  // namespace base
