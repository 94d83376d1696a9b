#pragma once
// KeyOrder: LevelDB's bytewise order, under the same name, so that either opens the other's
// databases. An insertion compares about 25 keys, and most differ within their first few bytes,
// where a call of memcmp() costs more than the comparison. Any thread.

#include <endian.h>
#include <leveldb/comparator.h>
#include <leveldb/slice.h>

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <string>

namespace kvstore {

class KeyOrder final : public leveldb::Comparator {
  public:
    // How often the calling thread has compared two keys. LevelDB does so for each entry that it
    // steps over, deleted ones included, so this measures the work of a call.
    static inline thread_local std::uint64_t comparisons = 0;

    int Compare(const leveldb::Slice& a, const leveldb::Slice& b) const override {
        constexpr std::size_t kInlineBytes = 24;
        ++comparisons;
        const std::size_t common = std::min(a.size(), b.size());
        if (common < kWordBytes) return a.compare(b);
        for (std::size_t next = 0; next < std::min(common, kInlineBytes); next += kWordBytes) {
            // The last word may overlap the one before.
            const std::size_t at = std::min(next, common - kWordBytes);
            const std::uint64_t x = word(a.data() + at);
            const std::uint64_t y = word(b.data() + at);
            if (x != y) return x < y ? -1 : 1;
        }
        return a.compare(b);
    }
    const char* Name() const override { return bytewise_->Name(); }
    void FindShortestSeparator(std::string* start, const leveldb::Slice& limit) const override {
        bytewise_->FindShortestSeparator(start, limit);
    }
    void FindShortSuccessor(std::string* key) const override { bytewise_->FindShortSuccessor(key); }

  private:
    static constexpr std::size_t kWordBytes = sizeof(std::uint64_t);

    static std::uint64_t word(const char* bytes) {
        std::uint64_t out = 0;
        std::memcpy(&out, bytes, kWordBytes);
        return be64toh(out);
    }

    const leveldb::Comparator* const bytewise_ = leveldb::BytewiseComparator();
};

}  // namespace kvstore
