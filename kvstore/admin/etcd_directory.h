#pragma once
// The conversion of a data directory that etcdutl snapshot restore has written. Blocking.

#include "kvstore/admin/snapshots.h"

namespace tools {

// If `member.data_dir` holds such files and none of ours, it becomes that member's directory, and
// etcd's files move to member.imported. `member.file` is unused. A call completes an interrupted
// one. FailedPrecondition if etcd has run in the directory, because its log may hold writes that
// its database lacks. That error has the commands that convert a snapshot instead.
base::Status import_etcd_directory(RestoreRequest member);

}  // namespace tools
