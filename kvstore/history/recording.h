#pragma once
// What the clients of a datastore saw, and the check of it against etcd's guarantees. Pure.

#include <deque>
#include <string>
#include <vector>

#include "kvstore/history/linearizable.h"
#include "kvstore/history/watch_validator.h"

namespace history {

// One description for each violation. Empty means that the guarantee held.
using Violations = std::vector<std::string>;

struct Recording {
    std::vector<linearizable::Operation> operations;
    std::deque<watch_validator::Watch> watches;
    // Every change of the clients' keys, as the datastore reported it after the faults had ended.
    watch_validator::History changes;
    // The changes among those that do not follow from the one before.
    Violations inconsistent_changes;
};

// Whether the operations are linearizable, and their revisions ordered. A search that gives up
// counts as a violation.
Violations check_linearizable(const std::vector<linearizable::Operation>& operations);

// Whether `operation` is a write that the datastore acknowledged, and that changed its key.
bool is_acknowledged_write(const linearizable::Operation& operation);

// Whether each such write is among the changes, at the revision of its response.
Violations check_no_write_is_lost(const Recording& recording);

// Whether each watch delivered the changes that it asked for.
Violations check_watches(const Recording& recording);

}  // namespace history
