#pragma once
// Reads a snapshot file without restoring it. Blocking; any thread.

#include <string>

#include "base/result.h"

namespace kvstore {
struct SnapshotSummary;
}

namespace tools {

// The snapshot's sealed keyring.
base::Result<std::string> keyring_in(const std::string& path);
// Checks the snapshot's checksum, and reads all its records.
base::Result<kvstore::SnapshotSummary> verify_snapshot(const std::string& path);

}  // namespace tools
