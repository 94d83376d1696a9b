#pragma once
// Makes this host a master of a cluster that runs, or its standby. Blocking; main thread.

#include <optional>

#include "hosts/node/join_options.h"

namespace tools {

// When it serves, or the standby follows. A refusal leaves nothing on the host but what it needs to
// ask again with the same token. Nullopt after a dry run.
base::Result<std::optional<MasterHost>> join_host(const JoinOptions& options);

}  // namespace tools
