#pragma once
// What `coxctl status` warns of: a member that is running out of memory or disk, or whose data has
// diverged. Blocks; main thread.

#include <string>

#include "kvstore/admin/store_call.h"
#include "kvstore/proto/rpc.pb.h"

namespace tools {

// The member's /metrics, or "" if that request fails. `member` has one endpoint.
std::string member_metrics(const Target& member);

// "unknown" if the metrics do not name it, as those of earlier releases do not.
std::string member_version(std::string_view metrics);

// "" if there is nothing to warn of.
std::string member_warning(std::string_view metrics, const etcdserverpb::StatusResponse& status);

// What the member lacks, as a predicate for its name. Empty unless it is repairing itself.
std::string_view member_repair(std::string_view metrics);

}  // namespace tools
