#pragma once
// An operation that changes all members together, such as a restore or a rotation of keys. It runs
// in the engine as a RollingChange without steps. Blocking; main thread.

#include <functional>

#include "hosts/engine/rolling_change.h"

namespace tools {

struct JointChange {
    std::string command;
    // What `coxctl rollout resume` needs. None for a single transaction, which needs no record.
    std::optional<std::vector<std::string>> record;
    bool restarts_members = false;  // then it ends with the health gate
    bool is_repair = false;         // it may be the cure of a fault that forbids other operations
    // Checks the preconditions, and returns the lines of --dry-run. It runs with the lock held, so
    // read the cluster's state here: another operation may have run since the command began.
    std::function<base::Result<std::string>()> plan;
    // If one of these fails, the record stays. The first is optional.
    std::function<base::Status()> prepare;
    std::function<base::Status()> commit;
};

base::Status run_joint_change(const MasterHost& host, const JointChange& change,
                              const RollingOptions& options);
// For an operation that has failed without a trace, or that was completed without the lock.
base::Status drop_record(const MasterHost& host, const std::string& command);

}  // namespace tools
