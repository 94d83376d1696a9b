#pragma once
// What `coxctl status` warns of: a member that is running out of memory or disk, or whose data has
// diverged. Blocks; main thread.

#include <string>

#include "kvstore/admin/store_call.h"
#include "kvstore/proto/rpc.pb.h"

namespace tools {

// "" if there is nothing to warn of. `member` has one endpoint, which has returned `status`. Its
// memory is judged by its /metrics, and not at all if that request fails.
std::string member_warning(const Target& member, const etcdserverpb::StatusResponse& status);

}  // namespace tools
