#pragma once
// The course of an operation that changes the members one at a time: its preconditions, its order
// and its rollback. Pure: an Operation performs the effects.

#include <string>
#include <vector>

#include "base/result.h"
#include "hosts/doctor/member_state.h"

namespace tools {

// FailedPrecondition, which lists them, if there are hazards and `force` is not set.
base::Status refuse_hazards(const std::vector<std::string>& hazards, bool force);

class Operation {
  public:
    virtual ~Operation() = default;

    // The defaults are those of an operation without steps, which finish() carries out.
    virtual bool changes(const std::string& /*member*/) const { return false; }
    // Stores what another node needs to resume or undo it.
    virtual base::Status begin() = 0;
    // Returns once the cluster is healthy with that member changed. `position` is such as "1 of 3".
    virtual base::Status apply(const std::string& /*member*/, const std::string& /*position*/) {
        return {};
    }
    // Returns whether to roll back after that failure.
    virtual bool rolls_back(const base::Error& /*cause*/) { return false; }
    // Does nothing to a member that is as before. An error ends the rollback.
    virtual base::Status undo(const std::string& /*member*/) { return {}; }
    virtual base::Status finish(bool commits) = 0;
    // Fails if another command has taken over.
    virtual base::Status renew_lock() = 0;
};

// The members that are up and that `operation` changes, in the order in which it does.
std::vector<std::string> steps_of(const Operation& operation, std::vector<MemberState> members);
// The error says in which state it has left the cluster.
base::Status run_operation(Operation& operation, const std::vector<MemberState>& members);

}  // namespace tools
