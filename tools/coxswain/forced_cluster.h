#pragma once
// --force-new-cluster: a stopped member becomes the only one of a new cluster. It keeps its data
// and its whole log, whose last entries a lost leader may have acknowledged. The cluster gets a new
// ID, so former members that return are rejected. Blocking; before the datastore opens.

#include <string>

#include "base/result.h"
#include "kvstore/admin/snapshots.h"

namespace tools {

// `member` has the directory, the name, the token and the peer URL. The old data stays in the
// directory as the snapshot forced-TIME.db. After a crash, the directory has the old cluster or the
// new one. Later calls only log a warning until forget_forced_cluster(), so that a flag that was
// left behind cannot split the cluster. FailedPrecondition if the directory has no data.
base::Status force_new_cluster(RestoreRequest member);

// For each start without the flag.
base::Status forget_forced_cluster(const std::string& data_dir);

}  // namespace tools
