#pragma once
// Keeps a mistyped key, or an unset variable, from erasing a datastore or a Kubernetes cluster.
// Blocking; main thread.

#include "base/result.h"
#include "kvstore/proto/rpc.pb.h"

namespace tools {

// The help of the --force that skips the check.
inline constexpr const char* kForceDeletionHelp =
    "Allow the deletion of all keys, of a range without an end, or of a range of a running control "
    "plane's keys.";

// FailedPrecondition if `deletion` is one of those, on the datastore of target().
base::Status check_deletion(const etcdserverpb::DeleteRangeRequest& deletion);

}  // namespace tools
