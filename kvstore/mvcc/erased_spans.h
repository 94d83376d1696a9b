#pragma once
// ErasedSpans: where LevelDB holds erased records, as far as samples tell. Such a record takes
// space, and every seek before it steps over it, until the tables that hold it are merged. LevelDB
// merges only to limit the size of a level, so this decides which spans are worth merging for
// their own sake. Its memory is bounded. Pure; not thread-safe.

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace kvstore {

class ErasedSpans {
  public:
    // Of database keys, including both ends, which begin with the same byte.
    struct Span {
        std::string first;
        std::string last;
        std::uint64_t records = 0;  // that a seek steps over
        // Merging it repays rewriting tables of this size.
        std::uint64_t worth_bytes = 0;
    };
    // The size of the tables that a span covers.
    using SizeOf = std::function<std::uint64_t(std::string_view first, std::string_view last)>;

    // A seek that steps over this many records is too slow for the loop.
    static constexpr std::uint64_t kSlowRecords = 10'000;
    // No merge costs less.
    static constexpr std::uint64_t kLeastWorthBytes = 256 << 10;
    static constexpr std::size_t kMaxSpans = 512;
    // Longer keys are cut, which widens their span.
    static constexpr std::size_t kMaxKeyBytes = 256;

    void add(Span span);
    // Whether a seek to `key`, or a walk from there, may step over kSlowRecords.
    bool may_be_slow(std::string_view key) const;
    // Of what was added since the last set_assessed().
    std::uint64_t unassessed_bytes() const { return unassessed_bytes_; }

    // In key order.
    std::vector<Span> spans() const;
    // Of `spans`, the runs that are worth more than their tables. Each covers about `piece_bytes`
    // at most, and they are in key order.
    static std::vector<Span> dense_runs(const std::vector<Span>& spans, const SizeOf& size_of,
                                        std::uint64_t piece_bytes);
    // Only the spans in `dense` count as slow from now on, until more is added to the others.
    void set_assessed(const std::vector<Span>& dense);

    // Forgets the spans in `run`, which still counts as slow until end_merge().
    void begin_merge(const Span& run);
    // Of the earliest begin_merge() that has not ended.
    void end_merge();

    // The spans as bytes, including those that are being merged. Nothing unless they differ much
    // from what the last call has returned.
    std::optional<std::string> take_record();
    // Adds the spans of such a record, up to the first that is not valid.
    void add_record(std::string_view record);

  private:
    struct Entry {
        Span span;
        bool is_sparse = false;
    };

    void coalesce();
    void find_slow_keys();

    std::map<std::string, Entry, std::less<>> entries_;  // by `first`; none overlaps another
    std::vector<Span> merging_;                          // oldest first
    std::map<char, std::string> slow_until_;             // by the first byte
    std::uint64_t unassessed_bytes_ = 0;
    // Added or merged since take_record() has last returned one.
    std::uint64_t unrecorded_records_ = 0;
    std::uint64_t unrecorded_bytes_ = 0;
};

}  // namespace kvstore
