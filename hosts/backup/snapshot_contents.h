#pragma once
// Reads a snapshot file without restoring it. Blocking; any thread.

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "base/result.h"

namespace kvstore {
struct SnapshotSummary;
struct SnapshotTail;
}  // namespace kvstore

namespace tools {

// The value of `key` in the snapshot, or "" if it has none.
base::Result<std::string> value_in(const std::string& path, std::string_view key);
// The snapshot's sealed keyring.
base::Result<std::string> keyring_in(const std::string& path);
// Checks the snapshot's checksum, and reads all its records.
base::Result<kvstore::SnapshotSummary> verify_snapshot(const std::string& path);
// The changes after `revision` that delete the snapshot's keys below `prefixes`, and put `values`.
base::Result<kvstore::SnapshotTail> replacing_tail(const std::string& path,
                                                   const std::vector<std::string_view>& prefixes,
                                                   const std::map<std::string, std::string>& values,
                                                   std::int64_t revision);

}  // namespace tools
