#pragma once
// Salvage: what one member has, when the others are gone for good. Beside what it knows to be
// committed that is the rest of its log: a leader may have acknowledged a write whose commitment it
// told nobody any more. Blocking; any thread.

#include <string>
#include <vector>

#include "base/result.h"
#include "kvstore/backup/snapshot_series.h"
#include "kvstore/replica/replica.h"

namespace kvstore {

struct SalvageOptions {
    // With `db` and `log`. No process uses it, and it is left as it is: what is done is done to a
    // temporary copy, which shares the large files.
    std::string directory;
    std::uint64_t cluster_id = 0;
    raft::NodeId id;
    SnapshotSeries::Options snapshots;
};

struct Salvaged {
    std::string file;  // a snapshot
    std::int64_t revision = 0;
    // The end of its log. Of a quorum, the member with the greatest one has every committed write.
    std::pair<raft::Term, raft::Index> last_entry;
    bool lacks_entries = false;   // its log is corrupt, or not yet repaired
    std::vector<Member> members;  // of the cluster, as far as this member knows
};

// DataLoss when the log or the database is damaged and nothing else could make it good.
base::Result<Salvaged> salvage(const SalvageOptions& options);

}  // namespace kvstore
