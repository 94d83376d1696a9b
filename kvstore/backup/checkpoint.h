#pragma once
// Checkpoints: copies of a database directory that share its immutable tables through hard links,
// so that their cost does not depend on the amount of data. Blocking; any thread.

#include <string>

#include "base/result.h"

namespace kvstore {

struct CheckpointPaths {
    std::string from;  // a DatabaseDirectory, which another process may be writing to
    std::string to;    // replaced if it exists
};

// Writes a durable copy with the state that a crash would leave: at least everything up to the last
// Database::sync(). Tables that cannot be linked, such as across file systems, are copied.
// NotFound if there is no database; Unavailable if its set of tables never stops changing.
base::Status write_checkpoint(const CheckpointPaths& paths);

}  // namespace kvstore
