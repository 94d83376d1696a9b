#pragma once
// DekCache: the decrypted seeds and data encryption keys of one KMS provider. All API loops share
// it, so that each can read what another has written while the plugin is down. Any thread.

#include <map>
#include <mutex>
#include <optional>
#include <string>

namespace apiserver::encryption {

class DekCache {
  public:
    // `id` is everything that the plugin needs to decrypt the key.
    std::optional<std::string> find(const std::string& id) const {
        const std::lock_guard lock(mutex_);
        const auto it = keys_.find(id);
        return it == keys_.end() ? std::nullopt : std::optional(it->second);
    }
    // A full cache is emptied first.
    void add(const std::string& id, const std::string& key) {
        const std::lock_guard lock(mutex_);
        if (keys_.size() >= kMaxKeys) keys_.clear();
        keys_[id] = key;
    }

  private:
    static constexpr std::size_t kMaxKeys = 10'000;

    mutable std::mutex mutex_;
    std::map<std::string, std::string> keys_;
};

}  // namespace apiserver::encryption
