#pragma once
// LruCache: a map from strings that holds at most a given number of bytes, and evicts the least
// recently used entries. Use it for every table whose keys or values a client chooses. Not
// thread-safe. It reads the clock only if entries expire.

#include <list>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "base/clock.h"
#include "base/loop.h"

namespace base {

// For the `value_bytes` of a value with such a member.
inline std::size_t heap_bytes(const std::vector<std::string>& strings) {
    std::size_t out = strings.capacity() * sizeof(std::string);
    for (const std::string& one : strings)
        out += one.size();
    return out;
}

template <class T>
class LruCache {
  public:
    explicit LruCache(std::size_t max_bytes) : max_bytes_(max_bytes) {}
    LruCache(LruCache&&) noexcept = default;
    LruCache& operator=(LruCache&&) noexcept = default;
    ~LruCache() = default;

    // What an entry is charged besides the `value_bytes` of its value.
    static constexpr std::size_t entry_bytes(std::size_t key_bytes) {
        constexpr std::size_t kNodeBytes = 80;  // of the list and the index
        return kNodeBytes + sizeof(Entry) + key_bytes;
    }

    // Null if the key is missing or has expired. Valid until the next put() or clear().
    T* find(std::string_view key) {
        const auto found = index_.find(key);
        if (found == index_.end() || has_expired(*found->second)) return nullptr;
        entries_.splice(entries_.begin(), entries_, found->second);
        return &found->second->value;
    }

    // Replaces the key's entry. `value_bytes` is the memory that `value` owns beyond sizeof(T). An
    // entry that is larger than the whole cache is not kept, and evicts no other.
    void put(std::string key, T value, std::size_t value_bytes, Millis ttl = Millis::max()) {
        if (const auto old = index_.find(key); old != index_.end()) erase(old->second);
        const std::size_t bytes = entry_bytes(key.size()) + value_bytes;
        if (bytes > max_bytes_) return;
        while (!entries_.empty() && (bytes_ + bytes > max_bytes_ || has_expired(entries_.back())))
            erase(std::prev(entries_.end()));
        const SteadyTime expiry = ttl == Millis::max() ? SteadyTime::max() : steady_now() + ttl;
        entries_.push_front({std::move(key), std::move(value), bytes, expiry});
        index_.emplace(entries_.front().key, entries_.begin());
        bytes_ += bytes;
    }

    void clear() {
        index_.clear();
        entries_.clear();
        bytes_ = 0;
    }

    std::size_t bytes() const { return bytes_; }

  private:
    struct Entry {
        std::string key;
        T value;
        std::size_t bytes;
        SteadyTime expiry;
    };
    using Position = typename std::list<Entry>::iterator;

    static bool has_expired(const Entry& entry) {
        return entry.expiry != SteadyTime::max() && entry.expiry <= steady_now();
    }
    void erase(Position entry) {
        bytes_ -= entry->bytes;
        index_.erase(entry->key);
        entries_.erase(entry);
    }

    std::size_t max_bytes_;
    std::size_t bytes_ = 0;                                 // of all entries; at most max_bytes_
    std::list<Entry> entries_;                              // the most recently used first
    std::unordered_map<std::string_view, Position> index_;  // by views of the entries' keys
};

}  // namespace base
