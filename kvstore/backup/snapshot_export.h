#pragma once
// SnapshotExport: the store as a snapshot file of etcd's (docs/internals/storage.md): a bbolt
// database with etcd's buckets, and its SHA-256. It holds what can be read, at every revision, and
// leases, users and roles; not alarms, and of the members only what its origin says.

#include <cstdint>
#include <memory>
#include <stop_token>
#include <string>

#include "base/file.h"
#include "base/result.h"
#include "kvstore/backup/snapshot_origin.h"
#include "kvstore/mvcc/db.h"

namespace kvstore {

class BoltWriter;

class SnapshotExport {
  public:
    // Of what is committed now. Store loop.
    explicit SnapshotExport(std::shared_ptr<const Database> db, SnapshotOrigin origin = {});

    struct File {
        std::unique_ptr<base::UnnamedFile> file;
        std::uint64_t bytes = 0;
    };
    // Once. Blocking; on any one thread, with rests while the store is written to. In between it
    // needs as much again of the directory's disk. ResourceExhausted where that would leave less
    // than kLeftBytes; Cancelled soon after `stop` was asked for.
    base::Result<File> write(const std::string& directory, const std::stop_token& stop = {});
    // For the member, which goes on.
    static constexpr std::uint64_t kLeftBytes = std::uint64_t{128} << 20;

  private:
    std::int64_t number(std::string_view key) const;
    // Between megabytes: somebody still wants them, and there is room.
    base::Status may_go_on() const;
    base::Status write_versions(BoltWriter& out);
    base::Status write_users(BoltWriter& out) const;
    base::Status write_leases(BoltWriter& out) const;

    const std::shared_ptr<const Database> db_;
    const std::unique_ptr<Cursor> cursor_;
    Rests rests_;
    const std::int64_t revision_;
    const std::int64_t compacted_;
    const SnapshotOrigin origin_;
    std::string directory_;
    std::stop_token stop_;
};

}  // namespace kvstore
