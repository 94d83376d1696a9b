#pragma once
// SnapshotSeries: snapshots of a store in one directory, called by their time; the oldest go. Files
// of other names or other clusters are left alone. Blocking; one thread at a time.

#include <chrono>
#include <string>
#include <vector>

#include "kvstore/backup/snapshot_export.h"

namespace kvstore {

class SnapshotSeries {
  public:
    struct Options {
        std::string directory;
        std::string name;      // the files are NAME-20261231T235900Z.db
        std::size_t keep = 0;  // the newest of the cluster that adds one; 0: all
    };
    explicit SnapshotSeries(Options options) : options_(std::move(options)) {}

    // Writes one, whole or not at all, and removes what is too many. Answers the new file's path.
    // Cancelled soon after `stop` was asked for.
    base::Result<std::string> add(SnapshotExport& store, std::chrono::system_clock::time_point now,
                                  const std::stop_token& stop = {}) const;
    // Their paths, the oldest first.
    std::vector<std::string> files() const;

  private:
    Options options_;
};

}  // namespace kvstore
