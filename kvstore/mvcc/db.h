#pragma once
// Database: LevelDB with a batch in front of it. Writes go to the batch, which reads see at once;
// commit() hands the whole batch to LevelDB, atomically, where it is durable only after sync() or
// once LevelDB has made tables of it: a crash leaves what some commit() left. One thread (the store
// loop) uses it; LevelDB's own thread compacts. Another thread may read snapshots, or have a front
// of its own (fork()).

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <random>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "kvstore/mvcc/pacer.h"
#include "kvstore/mvcc/rests.h"

namespace leveldb {
class Env;
class Snapshot;
class WriteBatch;
}  // namespace leveldb

namespace kvstore {

class Files;
class KeyCounts;
class RecentReads;

// Ordered walk over keys. Valid until the database is written to through the batch.
class Cursor {
  public:
    virtual ~Cursor() = default;
    virtual void seek(std::string_view key) = 0;
    virtual bool valid() const = 0;
    virtual void next() = 0;
    virtual std::string_view key() const = 0;
    virtual std::string_view value() const = 0;
    // What stands at any key, of the moment that the cursor sees. It stays where it is.
    virtual std::optional<std::string> get(std::string_view key) const = 0;
    // Another one of the same moment, nowhere yet. Outlived by this one.
    virtual std::unique_ptr<Cursor> twin() const = 0;
};

class Database {
  public:
    struct Options {
        std::string directory;
        // Neither is owned; null: the operating system's.
        leveldb::Env* env = nullptr;
        Files* files = nullptr;
        std::size_t write_buffer_bytes = 32 << 20;
        // Small, because the page cache is behind it.
        std::size_t block_cache_bytes = 8 << 20;
        std::size_t slice_bytes = 1 << 20;  // see write_in_slices()
        // Where LevelDB has no thread of its own (the simulator): runs what LevelDB has scheduled.
        // Called before whatever may wait for that.
        std::function<void()> run_scheduled;
        // Called on whichever thread finds the disk full: whether it made some room. May be null.
        std::function<bool()> make_room;
        // What Database::on_failure is at first. Null: log and abort.
        std::function<void(const base::Error&)> on_failure;
    };

    // DataLoss when LevelDB finds damage; its message names the file.
    static base::Result<std::unique_ptr<Database>> open(const Options& options);
    ~Database();
    Database(const Database&) = delete;
    Database& operator=(const Database&) = delete;

    // What a failed read or write of LevelDB means for the caller: the process cannot go on with a
    // store that does not keep what it is given. DataLoss: the files are damaged. Any thread; must
    // not return.
    std::function<void(const base::Error&)> on_failure;

    std::optional<std::string> get(std::string_view key) const;
    // Reads only the batch, which may have committed keys too.
    std::optional<std::string> get_in_batch(std::string_view key) const;
    // True only if [first, last] contains no key outside the batch. May return false without checking.
    bool is_known_vacant(std::string_view first, std::string_view last);
    void put(std::string_view key, std::string_view value);
    void erase(std::string_view key);
    // How long to wait before more is written, so that LevelDB's compaction keeps up: from a number
    // of uncompacted tables on, writes wait inside LevelDB, for seconds. Zero most of the time.
    std::chrono::milliseconds pause();
    // Waits so long, and for LevelDB to write a full memtable out, for which the disk must have
    // room; calls on_failure when it cannot. Blocks; any thread, while the loop writes nothing.
    void make_room(std::chrono::milliseconds pause) const;

    // Everything put and erased since the last commit, in one atomic LevelDB write.
    void commit();
    // The same, but it may stay in the batch, to be written together with later ones. A cursor, a
    // fork, freeze() and sync() hand it over, so only cursor() may come between a write and its
    // commit. What other threads do with this Database lacks it until then.
    void commit_lazily();
    // Hands LevelDB what commit_lazily() has kept.
    void hand_over() const;
    bool has_uncommitted() const;
    // Makes all that was committed durable: LevelDB writes its memtable out. Blocks on the disk.
    // ResourceExhausted: there is no room for that; nothing is lost.
    base::Status sync();
    // The same for what has been handed over. Any thread.
    base::Status sync_handed_over() const;

    // What a crash would leave now, with tables that stay however this goes on.
    struct Checkpoint {
        std::string directory;
        std::string applied{};  // its record schema::kMetaApplied
        std::string catalogue{};
        std::vector<std::string> tables{};  // names in `directory`
    };
    // Links the tables into `directory`, which is new and on the same disk. The caller removes it,
    // also after an error. Blocks; any thread, one call at a time.
    base::Result<Checkpoint> checkpoint(const std::string& directory) const;

    // Runs once neither this nor a fork or cursor's owner holds LevelDB open any more, on whichever
    // thread lets go of it last.
    void when_closed(std::function<void()> f) const;

    // Another front of the same LevelDB, with an empty batch, for one other thread. It reads what
    // this one does, as committed now, and its own batch.
    std::unique_ptr<Database> fork() const;
    // Until thaw(), reads see nothing that is committed from now on: a fork writes. Nothing may be
    // written here meanwhile.
    void freeze();
    void thaw();

    // For a fork: from now on what is put and erased here goes to LevelDB as it gathers, in slices
    // that are cut at slice_boundary() and at commit(). Reads here go on without it, and cursors
    // stay valid. A crash may leave any number of the slices, first ones first.
    void write_in_slices();
    void slice_boundary();
    bool writes_in_slices() const { return in_slices_; }

    // Sees the batch as well.
    std::unique_ptr<Cursor> cursor() const;
    // Sees what was committed when it was made; may be used on another thread. Outlived by the
    // database.
    std::unique_ptr<Cursor> snapshot_cursor() const;
    // Shared by all fronts of this LevelDB. Any thread.
    KeyCounts& key_counts() const;
    // For long work of another thread, which rests while somebody writes.
    Rests rests() const;

    // Rewrites about `bytes` of what is stored, beginning with the key `begin`, so that space that
    // was freed goes back to the file system. The key to go on from; nothing at the end. Blocks;
    // any thread, while the loop goes on. ResourceExhausted: there is no room for the copy, which
    // is there before the original goes.
    base::Result<std::optional<std::string>> defragment(const std::string& begin,
                                                        std::size_t bytes) const;

    // Whether a cursor at `key` may step over so many erased records that the loop cannot wait.
    bool may_be_slow(std::string_view key) const;
    // Whether merge_erased() has anything to look at. Not during one.
    bool has_erased() const;
    // Merges away one span of erased records, if one is worth its cost. True if the next call
    // can go on at once. Blocks for seconds; one other thread, while the loop goes on.
    bool merge_erased() const;

    // What must be free on the disk for LevelDB to go on merging its tables: the copy is there
    // before the original goes.
    std::uint64_t room_to_merge() const;
    // There is so much: merges that waited for it begin.
    void found_room() const;
    // What waits for a full disk waits no more, on whichever thread, and this is only to be closed.
    void lose_patience() const;

    const std::string& directory() const;
    // Bytes in the memtables.
    std::uint64_t memtable_bytes() const;
    // Bytes on disk, about, with what is committed and not there yet.
    std::int64_t approximate_size() const;
    // So many would be left by a defragmentation: walks through all that can be read, and makes
    // tables of it that are written nowhere. Blocks for seconds; any thread, with rests while
    // others write.
    std::int64_t measure_live() const;

  private:
    class Batch;
    class Level;
    class LevelCursor;
    class MergedCursor;
    using Snapshot = std::shared_ptr<const leveldb::Snapshot>;

    explicit Database(std::shared_ptr<Level> level);
    void fail(const base::Error& error) const;
    // What reads see; never null.
    Snapshot snapshot() const;
    std::optional<std::string> get(std::string_view key, const leveldb::Snapshot* snapshot) const;
    Batch& batch();
    void write_out() const;
    // Erasures, and the cost of a cursor's step to `to`, tell what is worth merging.
    void sample_erasure(std::string_view key);
    void note_slow_step(std::string_view from, std::optional<std::string_view> to,
                        std::uint64_t comparisons) const;
    void plan_merges() const;

    std::shared_ptr<Level> level_;  // shared by all fronts
    Snapshot pinned_;               // what reads see; null: everything
    std::unique_ptr<Batch> batch_;  // null until something is written
    std::unique_ptr<RecentReads> recent_;  // not used while pinned_
    bool in_slices_ = false;
    std::minstd_rand sampler_;
    std::chrono::steady_clock::time_point probes_from_;  // for is_known_vacant()
    Pacer pacer_;
    mutable std::size_t unpaced_bytes_ = 0;     // written since it was last asked
    bool paused_ = false;                       // by what it then answered
    std::unique_ptr<leveldb::WriteBatch> out_;  // on its way to LevelDB; keeps its memory
};

}  // namespace kvstore
