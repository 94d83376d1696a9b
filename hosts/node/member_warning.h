#pragma once
// A member's own status, and what `coxctl status` warns of. Any thread.

#include <string>

#include "base/process_status.h"
#include "kvstore/admin/store_call.h"
#include "kvstore/proto/rpc.pb.h"

namespace tools {

// The status of the process that serves `client_url`. It needs no quorum. Blocks for up to
// `timeout`.
base::Result<base::ProcessStatus> fetch_process_status(const std::string& client_url,
                                                       const std::optional<net::ClientTls>& tls,
                                                       base::Millis timeout);
// The same for the only endpoint of `member`.
base::Result<base::ProcessStatus> fetch_process_status(const Target& member);

// The release, or "unknown".
std::string member_version(const base::ProcessStatus& process);

// What the member lacks, as a predicate for its name. Empty unless it is known to repair itself.
std::string_view member_repair(const base::ProcessStatus& process);

// "" if there is nothing to warn of.
std::string member_warning(const base::ProcessStatus& process,
                           const etcdserverpb::StatusResponse& status);

}  // namespace tools
