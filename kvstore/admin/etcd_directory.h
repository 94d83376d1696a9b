#pragma once
// The conversion of a data directory that etcdutl snapshot restore has written. Blocking.

#include "kvstore/admin/snapshots.h"

namespace tools {

// If `member.data_dir` holds such files and none of ours, it becomes a member's directory, and
// etcd's files move to member.imported. Those files say which member of which cluster it is. A call
// completes an interrupted one. FailedPrecondition if etcd has run in the directory, because its
// log may hold writes that its database lacks. That error has the commands that convert a snapshot
// instead, and only they use the names and URLs in `member`.
base::Status import_etcd_directory(RestoreRequest member);

}  // namespace tools
