#pragma once
// DekCache: the decrypted seeds and data encryption keys of one KMS provider. All API loops share
// it, so that each can read what another has written while the plugin is down. Any thread.

#include <mutex>
#include <optional>
#include <string>

#include "base/lru_cache.h"

namespace apiserver::encryption {

class DekCache {
  public:
    // `id` is everything that the plugin needs to decrypt the key.
    std::optional<std::string> find(const std::string& id) {
        const std::lock_guard lock(mutex_);
        const std::string* const key = keys_.find(id);
        return key == nullptr ? std::nullopt : std::optional(*key);
    }
    // A full cache evicts the least recently used key.
    void add(const std::string& id, const std::string& key) {
        const std::lock_guard lock(mutex_);
        keys_.put(id, key, key.size());
    }

  private:
    static constexpr std::size_t kMaxBytes = 16 << 20;

    std::mutex mutex_;
    base::LruCache<std::string> keys_{kMaxBytes};
};

}  // namespace apiserver::encryption
