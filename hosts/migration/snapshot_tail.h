#pragma once
// Brings a snapshot of a running store up to date, so that the store's writes need to stop only for
// the last changes. Blocking.

#include "kvstore/admin/store_session.h"
#include "kvstore/backup/restore.h"

namespace tools {

// OutOfRange if `source` was compacted after the snapshot, which is then of no use.
base::Status check_not_compacted(StoreSession& source, const kvstore::SnapshotSummary& snapshot);

// Reads all changes after the snapshot. `source` is one member of a store that no longer changes.
// Fails as above, or with DataLoss if a revision is missing.
base::Result<kvstore::SnapshotTail> read_tail(const Target& source,
                                              const kvstore::SnapshotSummary& snapshot);

}  // namespace tools
