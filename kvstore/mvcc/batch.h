#pragma once
// Database::Batch: what LevelDB does not have yet. Keys and values lie in an arena, which keeps its
// memory. Private to db.cc.

#include <algorithm>
#include <boost/unordered/unordered_flat_map.hpp>
#include <map>
#include <memory_resource>
#include <vector>

#include "kvstore/mvcc/db.h"

namespace kvstore {

class Database::Batch {
  public:
    struct Entry {
        std::string_view key;
        std::optional<std::string_view> value;  // none: erased

        std::optional<std::string> get() const {
            return value ? std::optional<std::string>(*value) : std::nullopt;
        }
    };
    // Places in entries().
    using Sorted = std::pmr::map<std::string_view, std::size_t>;

    void set(std::string_view key, std::optional<std::string_view> value) {
        has_uncommitted_ = true;
        if (value) value = keep(*value);
        key = keep(key);
        if (const auto [it, is_new] = index_.try_emplace(key, entries_.size()); !is_new) {
            entries_[it->second].value = value;
            return;
        }
        if (sorted_ != nullptr) sorted_->emplace(key, entries_.size());
        entries_.push_back({key, value});
    }
    // Null: it says nothing of the key.
    const Entry* find(std::string_view key) const {
        const auto it = index_.find(key);
        return it == index_.end() ? nullptr : &entries_[it->second];
    }
    // In the order in which they were first written to.
    const std::vector<Entry>& entries() const { return entries_; }
    // Entries for which it keeps memory.
    std::size_t capacity() const { return entries_.capacity(); }
    // In the order of keys, for those who walk; kept so from then on.
    const Sorted& sorted() {
        if (sorted_ == nullptr) {
            // It goes with the arena.
            sorted_ = new (arena_.allocate(sizeof(Sorted), alignof(Sorted))) Sorted(&arena_);
            for (std::size_t i = 0; i < entries_.size(); ++i)
                sorted_->emplace(entries_[i].key, i);
        }
        return *sorted_;
    }
    void mark_committed() {
        has_uncommitted_ = false;
        committed_bytes_ = bytes_;
    }
    bool has_uncommitted() const { return has_uncommitted_; }
    std::size_t committed_bytes() const { return committed_bytes_; }
    void clear() {
        has_uncommitted_ = false;
        bytes_ = committed_bytes_ = 0;
        sorted_ = nullptr;
        index_.clear();
        entries_.clear();
        arena_.release();
    }

  private:
    std::string_view keep(std::string_view bytes) {
        if (bytes.empty()) return {};
        bytes_ += bytes.size();
        auto* to = static_cast<char*>(arena_.allocate(bytes.size(), 1));
        std::copy(bytes.begin(), bytes.end(), to);
        return {to, bytes.size()};
    }

    static constexpr std::size_t kArenaBytes = 1 << 20;
    std::unique_ptr<char[]> memory_ = std::make_unique_for_overwrite<char[]>(kArenaBytes);
    std::pmr::monotonic_buffer_resource arena_{memory_.get(), kArenaBytes};
    std::vector<Entry> entries_;
    boost::unordered_flat_map<std::string_view, std::size_t, std::hash<std::string_view>> index_;
    Sorted* sorted_ = nullptr;
    bool has_uncommitted_ = false;
    std::size_t bytes_ = 0;  // in the arena
    std::size_t committed_bytes_ = 0;
};

}  // namespace kvstore
