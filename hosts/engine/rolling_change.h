#pragma once
// RollingChange: runs an Operation on the real cluster, with the lock, the preconditions, the plan
// of --dry-run and the health gate. Blocking; main thread.

#include <functional>
#include <set>

#include "hosts/doctor/doctor.h"
#include "hosts/engine/operation.h"
#include "hosts/node/cluster_lock.h"
#include "hosts/settings/convergence.h"

namespace tools {

struct RollingOptions {
    bool force = false;  // proceed despite hazards
    bool dry_run = false;
    base::Millis timeout{120'000};  // for each node to become healthy
    bool resumes = false;           // continue the recorded operation
    bool runs_when_full = false;    // without the lock, which no operation can take then
};

// Without a quorum, it returns this node's copy, and says so.
base::Result<StoredSpec> read_stored_spec(const MasterHost& host);
// One transaction, which is retried during an election. `change` may be called several times.
base::Status change_stored_spec(const MasterHost& host,
                                const std::function<base::Status(StoredSpec*)>& change);

class RollingChange : public Operation {
  public:
    // wait_until_healthy() may overrun its deadline by about this much.
    static constexpr base::Millis kMaxCheckTime{15'000};

    // `command` names the holder of the lock. Once it has begun, it survives a hangup.
    base::Status run(const std::string& command, const RollingOptions& options);

  protected:
    explicit RollingChange(const MasterHost& host) : host_(host) {}

    // Decides the change and prints it, with the lock held and the facts of a quick look. It
    // changes nothing, and returns the hazards other than those for the quorum.
    virtual base::Result<std::vector<std::string>> plan(const Facts& facts) = 0;

    // Passes once `coxctl doctor` finds no error that it did not find before the first step, since
    // the change may be the cure for those. `members_only` is for a rollback, during which the
    // cause of other faults may still run elsewhere. The error is the finding at the deadline.
    base::Status wait_until_healthy(base::SteadyTime deadline, bool members_only = false) const;

    const MasterHost& host_;
    std::set<Check> ignored_checks_;  // those that the change itself is expected to fail

  private:
    base::Result<std::vector<MemberState>> check(const std::string& command,
                                                 const RollingOptions& options);
    base::Status check_preconditions(const std::vector<Finding>& findings) const;
    base::Status note_existing_faults(const std::vector<MemberState>& members);
    base::Status renew_lock() override;

    std::unique_ptr<ClusterLock> lock_;
    std::set<std::pair<Check, std::string>> known_faults_;  // each with its subject
};

}  // namespace tools
