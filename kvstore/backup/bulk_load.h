#pragma once
// Fills an empty database with the versions of a snapshot file. It sorts them into LevelDB's order
// first, so that no record is looked up and no table is merged. Memory is bounded. Blocking; any
// thread.

#include <cstdint>

#include "base/result.h"
#include "kvstore/backup/snapshot_file.h"
#include "kvstore/mvcc/db.h"

namespace kvstore {

// Returns how many keys live. The temporary files are in the database's directory, and take about
// as much space as the file. Errors are those of the file and of Sorter.
base::Result<std::int64_t> load_versions(const SnapshotFile& file, Database& db);

}  // namespace kvstore
