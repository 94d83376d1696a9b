#pragma once
// Makes this host a master of a cluster that runs, or its standby. Blocking; main thread.

#include <string>

#include "hosts/node/join_options.h"

namespace tools {

// When it serves, or the standby follows. A refusal leaves nothing on the host but what it needs to
// ask again with the same token.
base::Status join_host(const JoinOptions& options);

}  // namespace tools
