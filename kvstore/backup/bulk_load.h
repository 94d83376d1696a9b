#pragma once
// Makes a database of the versions in a snapshot file. It sorts them into LevelDB's order, and
// writes the tables directly. Memory is bounded. Blocking; any thread.

#include <cstdint>
#include <string>

#include "base/result.h"
#include "kvstore/backup/snapshot_file.h"

namespace kvstore {

// `directory` exists, and is empty. Returns how many keys live. The temporary files are there too,
// and take about as much space as the file. Errors are those of the file, of Sorter and of the
// disk.
base::Result<std::int64_t> load_versions(const SnapshotFile& file, const std::string& directory);

}  // namespace kvstore
