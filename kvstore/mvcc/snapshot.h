#pragma once
// Snapshots: a consistent copy of the whole database as a stream of chunks, and its installation in
// place of the present one. The stream has LevelDB's files (table_transfer.h), or every record in
// order. Documented in docs/internals/storage.md.

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "base/result.h"
#include "kvstore/mvcc/db.h"
#include "kvstore/mvcc/snapshot_parser.h"
#include "kvstore/mvcc/table_transfer.h"

namespace leveldb {
class Env;
}

namespace kvstore {

// The records that were committed when it was made. Unlike a checkpoint, it needs no disk space.
// May be used on another thread than the database; outlived by it.
class SnapshotSource {
  public:
    explicit SnapshotSource(const Database& db);
    // About `bytes` more; empty at the end.
    std::string next_chunk(std::size_t bytes);

  private:
    std::unique_ptr<Cursor> cursor_;
    SnapshotFraming framing_;
    enum class At { kHeader, kEntries, kDone } at_ = At::kHeader;
};

// The database's directory: generations side by side, of which a small file names the one in use,
// so that a new one takes the place of the old in one atomic step.
class DatabaseDirectory {
  public:
    DatabaseDirectory(std::string directory, Database::Options options);

    // Opens the generation in use (a new one in an empty directory) and removes all others.
    base::Result<std::unique_ptr<Database>> open();
    // After an install: opens the new generation. That of `old` is removed once nobody reads it.
    base::Result<std::unique_ptr<Database>> reopen(const Database& old);
    // Makes the file names of the open generation durable. Unlike Database::sync(), it does not
    // wait for a running compaction.
    base::Status sync_names();

    // The first generation is 0.
    std::string path_of(std::uint64_t generation) const;
    // For Database::checkpoint(): another one at each call. The next start removes it.
    std::string checkpoint_path();
    // Where the tables of a snapshot wait until it is whole.
    std::string incoming_path() const;

    // Receives a stream of SnapshotSource or of TableSender into a generation of its own. Bytes may
    // come cut anywhere.
    class Installer {
      public:
        ~Installer();
        // For TableSender::next_chunk().
        std::string held() const { return tables_.held(); }
        // DataLoss when the stream is not what those write.
        base::Status add(std::string_view chunk);
        // Checks that the stream is whole and makes it durable.
        base::Status seal();
        // Once it is sealed: the new generation is the one that is opened from now on.
        base::Status finish();

      private:
        friend class DatabaseDirectory;
        Installer(DatabaseDirectory& owner, std::uint64_t generation);
        base::Status open_database();
        base::Status take(std::string_view key, std::string_view value);

        DatabaseDirectory& owner_;
        std::uint64_t generation_;
        std::unique_ptr<Database> db_;
        SnapshotParser parser_;
        std::size_t uncommitted_ = 0;
        TableReceiver tables_;
        base::Status taken_;  // the first error of take()
        bool sealed_ = false;
        bool finished_ = false;
    };
    base::Result<std::unique_ptr<Installer>> install();

  private:
    base::Result<std::uint64_t> read_current() const;

    std::string directory_;
    Database::Options options_;
    Files& files_;
    std::uint64_t current_ = 0;
    std::uint64_t checkpoints_ = 0;
};

}  // namespace kvstore
