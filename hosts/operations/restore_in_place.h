#pragma once
// `coxctl restore --in-place`: replaces the data of a running cluster with one of its snapshots.
// The members, the keyring and the specification stay as they are. Blocking; main thread.

#include "hosts/engine/rolling_change.h"
#include "hosts/operations/recovery.h"

namespace tools {

// Every member must respond. Nothing changes until all have staged the data (staged_restore.h) and
// the current data is saved. If an earlier call got further than that, this one only completes it.
base::Status restore_in_place(const RecoveryOptions& options);

// Ends the recorded restore, on any node. If a member has committed it, it can only be resumed.
// Otherwise it is discarded, because the cluster has accepted writes since.
base::Status end_restore(const MasterHost& host, const RollingOptions& options);

}  // namespace tools
