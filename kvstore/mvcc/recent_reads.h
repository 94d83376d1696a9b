#pragma once
// RecentReads: the committed values of the database keys that were read recently, including absent
// ones. A Kubernetes write reads its key's head twice, and the next write to that key soon follows.
// It is emptied when it is full. One thread.

#include <boost/unordered/unordered_flat_map.hpp>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "kvstore/mvcc/schema.h"

namespace kvstore {

class RecentReads {
  public:
    using Value = std::optional<std::string>;
    // Enough for the Leases of 5,000 nodes.
    static constexpr std::size_t kMaxKeys = 6500;

    // The others have large values, or are rarely read twice.
    static bool keeps(std::string_view key) {
        constexpr std::size_t kMaxKeyBytes = 256;
        return key.size() <= kMaxKeyBytes &&
               (key.starts_with(schema::kCurrent) || key.starts_with(schema::kLease));
    }

    // Calls `read` unless the value is known. `writes` counts the batches that have been written
    // to the database. A batch that was not reported through wrote() empties the cache.
    template <class Read>
    const Value& get(std::string_view key, std::uint64_t writes, const Read& read) {
        if (std::exchange(writes_, writes) != writes) values_.clear();
        if (const auto known = values_.find(key); known != values_.end()) return known->second;
        if (values_.size() == kMaxKeys) values_.clear();
        return values_.emplace(key, read()).first->second;
    }

    // For each entry of a batch that its owner writes, and then once for the batch.
    void update(std::string_view key, std::optional<std::string_view> value) {
        if (!keeps(key)) return;
        if (const auto known = values_.find(key); known != values_.end()) known->second = value;
    }
    void wrote() { ++writes_; }

  private:
    struct Hash : std::hash<std::string_view> {
        using is_transparent = void;
    };
    boost::unordered_flat_map<std::string, Value, Hash, std::equal_to<>> values_;
    std::uint64_t writes_ = 0;
};

}  // namespace kvstore
