#pragma once
// Database::Level: LevelDB and what it uses, shared by all fronts of one database. Any thread.
// Nothing outside kvstore/mvcc includes this.

#include <leveldb/cache.h>
#include <leveldb/db.h>

#include <array>
#include <atomic>
#include <functional>
#include <deque>
#include <map>
#include <memory>
#include <string_view>

#include "base/guarded.h"
#include "kvstore/mvcc/db.h"
#include "kvstore/mvcc/erased_spans.h"
#include "kvstore/mvcc/key_counts.h"
#include "kvstore/mvcc/key_filter.h"
#include "kvstore/mvcc/key_order.h"
#include "kvstore/mvcc/tables_env.h"

namespace kvstore {

// Four times what is LevelDB's own choice: fewer to look after where there are gigabytes.
inline constexpr std::size_t kTableBytes = 8 << 20;

// Blocks are compressed one by one. At LevelDB's default of 4 KiB, each pod would be alone in its
// block. Larger blocks make each uncached read slower.
inline constexpr std::size_t kBlockBytes = 12 << 10;

inline leveldb::Slice slice(std::string_view s) {
    return {s.data(), s.size()};
}
inline std::string_view view(const leveldb::Slice& s) {
    return {s.data(), s.size()};
}
// Damage is found wherever it is read.
leveldb::ReadOptions read_options();
base::Error to_error(const leveldb::Status& status, std::string_view what);

class Database::Level {
  public:
    explicit Level(const Options& o);
    ~Level();
    Level(const Level&) = delete;
    Level& operator=(const Level&) = delete;

    base::Status open();
    // It merges nothing until it is being closed, and does not wait for space.
    base::Status open_parked();
    // Then LevelDB has no thread, and does its work in before_waiting().
    bool is_simulated() const { return options.run_scheduled != nullptr; }
    // Makes a table of it, and waits for that.
    base::Status write_memtable();
    void before_waiting() const {
        if (options.run_scheduled) options.run_scheduled();
    }
    leveldb::DB& db() const { return *db_; }
    TablesEnv& env() { return env_; }
    // How tables are written.
    leveldb::Options table_options();
    // Tables that came from memtables and overlap.
    std::uint64_t uncompacted() const { return number("leveldb.num-files-at-level0"); }
    // What the next merge of tables may write before it removes what it merged, and the memtables.
    std::uint64_t merge_bytes() const;
    // Free on the disk, as far as it says.
    std::uint64_t room() const;
    // There is room for merging again.
    void found_room();
    // Both memtables are, so that a write would wait.
    bool memory_is_full() const;
    // Somebody wrote since it was last asked with this.
    bool written_since(std::uint64_t* writes_then) const {
        const std::uint64_t now = commits.load();
        return std::exchange(*writes_then, now) != now;
    }
    // Of the memtables.
    std::uint64_t memory() const;
    // Of the tables that hold the keys from `first` to `last`, about.
    std::uint64_t size_of(std::string_view first, std::string_view last) const;
    // Whether the disk has room for a merge.
    bool may_merge() const { return !env_.lacks_room() && room() >= merge_bytes(); }
    // Merges the tables of all levels that hold keys from `first` to `last`, and waits for that.
    // It drops what is erased, unless an older snapshot can read it. All tables if is_young().
    base::Status merge(std::string_view first, std::string_view last);
    // Its last level may still have a table that is a memtable as it was written out.
    bool is_young() const { return size() < 2 * options.write_buffer_bytes; }
    // Of the tables and the memtables.
    std::uint64_t size() const { return size_of("", kAfterAllKeys) + memory(); }

    static constexpr std::string_view kAfterAllKeys = "\xFF\xFF\xFF\xFF";

    const Options options;
    std::atomic<std::uint64_t> writes = 0;
    std::atomic<std::uint64_t> commits = 0;  // rises with `writes`, and with each lazy commit
    std::function<void()> when_closed;
    KeyCounts key_counts;
    base::Guarded<ErasedSpans> erased;
    // How many snapshots there are, by `writes` when they were taken.
    base::Guarded<std::map<std::uint64_t, int>> snapshots;
    // What merge_erased() has decided on, and `writes` at that time. Its thread only.
    std::deque<ErasedSpans::Span> planned;
    std::uint64_t planned_at = 0;

  private:
    // Until fewer are uncompacted(). LevelDB would wait for that before it starts a new memtable,
    // and with it every later write, also those of the loop.
    void await_fewer_tables(std::uint64_t count);
    // Some level has more than it should, so that LevelDB would merge it, and there is room for
    // that.
    bool should_merge();
    // What is written to tables need not be done soon, and somebody wrote since this was last
    // asked. LevelDB's thread.
    bool may_rest();
    std::uint64_t number(const char* property) const;
    // Bytes in each level, to the megabyte.
    std::array<std::uint64_t, 7> levels() const;
    std::uint64_t table_bytes() const;

    TablesEnv env_;
    std::uint64_t asked_at_ = 0;  // of writes, by may_rest()
    std::atomic<bool> held_for_room_ = false;
    KeyOrder order_;
    KeyFilter filter_;
    std::unique_ptr<leveldb::Cache> cache_;
    std::unique_ptr<leveldb::DB> db_;
};

}  // namespace kvstore
