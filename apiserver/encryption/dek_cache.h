#pragma once
// DekCache: the decrypted seeds and data encryption keys of one KMS provider. All API loops share
// it, so that each can read what another has written while the plugin is down. Any thread.

#include <atomic>
#include <memory>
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

    // What all loops encrypt with. It is empty until a probe has succeeded.
    struct Seed {
        std::string key_id;
        std::string plaintext;
        std::string envelope;  // a serialized EncryptedObject without data
    };
    std::shared_ptr<const Seed> seed() {
        const std::lock_guard lock(mutex_);
        return seed_;
    }
    void set_seed(Seed seed) {
        const std::lock_guard lock(mutex_);
        seed_ = std::make_shared<Seed>(std::move(seed));
    }
    // One caller at a time replaces the seed. False if another one has not ended yet.
    bool begin_replacement() { return !is_replacing_.exchange(true); }
    void end_replacement() { is_replacing_ = false; }

  private:
    static constexpr std::size_t kMaxBytes = 16 << 20;

    std::atomic<bool> is_replacing_ = false;
    std::mutex mutex_;
    std::shared_ptr<const Seed> seed_ = std::make_shared<Seed>();
    base::LruCache<std::string> keys_{kMaxBytes};
};

}  // namespace apiserver::encryption
