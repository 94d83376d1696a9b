#pragma once
// The record of which control-plane nodes are workers too. It is in the datastore, and so in each
// snapshot, and outlives a node's member and its Node. The commands that replace a node read it.
// Blocking; any thread.

#include "hosts/node/node_call.h"

namespace tools {

// Writes only if the record for this host's name differs. Needs a quorum.
base::Status record_worker_role(const MasterHost& host, bool is_worker);

// The client URL of each such node, by its name, also of former ones. Needs no quorum.
base::Result<TextByName> recorded_workers(const Target& store);

// For a host that is joining: whether a worker that is no longer a member has had its name.
bool succeeds_worker(const MasterHost& joining);

}  // namespace tools
