#pragma once
// A member's side of `coxctl restore --in-place`. While the member serves, its agent builds the new
// data in DATA-DIR/restore.staged. Renaming that to restore.committed decides the restore, and the
// next start moves it into place.
//
// The cluster keeps its ID, which load balancers check, but all members get new IDs. So a member
// with the old data and one with the new data reject each other, and at most one of the two groups
// has a quorum. Blocking.

#include <functional>
#include <string>

#include "base/result.h"
#include "hosts/node/messages.h"

namespace tools {

RestoreState restore_state(const std::string& data_dir);

// A precondition of both kinds of replacement, which could not be completed otherwise.
base::Status check_replaceable(const std::string& data_dir);

// Has `build` create a data directory at the path that it gets, and moves its content into
// `data_dir`, of a stopped member.
base::Status replace_data_directory(const std::string& data_dir,
                                    const std::function<base::Status(const std::string&)>& build);

// Call it before the datastore opens. A call completes an interrupted one.
base::Status install_committed_restore(const std::string& data_dir);

}  // namespace tools
