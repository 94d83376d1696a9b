#pragma once
// What a member's data directory holds, and the steps between its states. The name of the identity
// file is the state, so each step is atomic:
//
//   identity.new     the member is about to start for the first time, and may have no log yet
//   identity         the member has run, so it must have a log
//   identity.repair  the data is to be saved in a file, and replaced by that of the peers
//
// The file `removed` names a member whose removal from its cluster has committed.
//
// Blocking. The caller holds the directory's base::PlaceInUse.

#include <optional>
#include <string>
#include <vector>

#include "kvstore/admin/identity.h"

namespace tools {

// Returns the member's identity, or nullopt if the directory holds no datastore. Completes a step
// that discard_at_next_start() began. FailedPrecondition, with the command to use, if the directory
// holds etcd's data, or only a part of a member's.
base::Result<std::optional<Identity>> open_data_directory(const std::string& directory);

// Prepares a member's first start. Unless `identity.joined`, that start founds a cluster.
base::Status create_data_directory(const std::string& directory, const Identity& identity);

// Whether the member has never taken part in a cluster: confirm_data_directory() is still to come.
base::Result<bool> is_first_start(const std::string& directory);

// Deletes what such a member has written, and prepares a first start with `identity`, which must
// have `joined`. Not while the member runs.
base::Status replace_first_start(const std::string& directory, const Identity& identity);

// Ends the first start. Call it once the log is durable. Does nothing after later starts.
base::Status confirm_data_directory(const std::string& directory);

// The next start saves the data as the snapshot diverged-TIME.db, deletes the log and the database,
// and joins `identity.others`. Every start fails until the snapshot is saved.
base::Status discard_at_next_start(const std::string& directory, Identity identity);

// The paths of those snapshots.
std::vector<std::string> diverged_snapshots(const std::string& directory);

// Records the member's removal, so that it does not serve old data after a restart.
base::Status mark_removed(const std::string& directory, const Identity& identity);

// FailedPrecondition after mark_removed() for the same member of the same cluster.
base::Status check_not_removed(const std::string& directory, const Identity& identity);
// The detail of that error.
struct MemberRemoved : base::ErrorDetail {};

}  // namespace tools
