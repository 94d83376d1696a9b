#pragma once
// Database::Level: LevelDB and what it uses, shared by all fronts of one database. Any thread.
// Nothing outside kvstore/mvcc includes this.

#include <leveldb/cache.h>
#include <leveldb/db.h>
#include <leveldb/filter_policy.h>

#include <array>
#include <atomic>
#include <functional>
#include <memory>
#include <string_view>

#include "kvstore/mvcc/db.h"
#include "kvstore/mvcc/key_counts.h"
#include "kvstore/mvcc/key_order.h"
#include "kvstore/mvcc/tables_env.h"

namespace kvstore {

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
        const std::uint64_t now = writes.load();
        return std::exchange(*writes_then, now) != now;
    }
    // Of the memtables.
    std::uint64_t memory() const;

    const Options options;
    std::atomic<std::uint64_t> writes = 0;
    std::function<void()> when_closed;
    KeyCounts key_counts;

  private:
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
    std::unique_ptr<const leveldb::FilterPolicy> filter_;
    std::unique_ptr<leveldb::Cache> cache_;
    std::unique_ptr<leveldb::DB> db_;
};

}  // namespace kvstore
