#pragma once
// KeyFilter: LevelDB's Bloom filter, under the same name, but without the keys of the history.
// Those are a third of all keys, and are only ever reached by a seek, which uses no filter. The
// filters of open tables are most of a large store's memory. Any thread.

#include <leveldb/filter_policy.h>
#include <leveldb/slice.h>

#include <algorithm>
#include <iterator>
#include <memory>
#include <string>
#include <vector>

#include "kvstore/mvcc/schema.h"

namespace kvstore {

class KeyFilter final : public leveldb::FilterPolicy {
  public:
    const char* Name() const override { return bloom_->Name(); }
    void CreateFilter(const leveldb::Slice* keys, int count, std::string* out) const override {
        std::vector<leveldb::Slice> kept;
        kept.reserve(count);
        std::remove_copy_if(keys, keys + count, std::back_inserter(kept), is_history);
        bloom_->CreateFilter(kept.data(), static_cast<int>(kept.size()), out);
    }
    bool KeyMayMatch(const leveldb::Slice& key, const leveldb::Slice& filter) const override {
        return is_history(key) || bloom_->KeyMayMatch(key, filter);
    }

  private:
    static constexpr int kBitsPerKey = 10;

    static bool is_history(const leveldb::Slice& key) {
        return !key.empty() && key[0] == schema::kRevision;
    }

    const std::unique_ptr<const leveldb::FilterPolicy> bloom_{
        leveldb::NewBloomFilterPolicy(kBitsPerKey)};
};

}  // namespace kvstore
