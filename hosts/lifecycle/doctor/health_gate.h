#pragma once
// HealthGate: the check between two steps of a rolling change. It passes once `coxctl doctor` finds
// no error that it did not find before the first step, since the change may be the cure for those.
// Blocking; main thread.

#include <set>

#include "hosts/lifecycle/agent/node_call.h"
#include "hosts/lifecycle/doctor/doctor.h"

namespace tools {

class HealthGate {
  public:
    // wait() may overrun its deadline by about this much.
    static constexpr base::Millis kMaxCheckTime{15'000};

    // Fails if restarting a member could end the quorum. With `dry_run`, it creates no canary.
    static base::Result<HealthGate> open(const MasterHost& host, bool dry_run);

    bool was_leader(const ClusterNode& node) const { return std::to_string(node.id) == leader_; }
    bool was_unready(const ClusterNode& node) const {
        return known_faults_.contains({"apiserver", node.name});
    }
    bool has_known_faults() const { return !known_faults_.empty(); }
    // From now on, the load balancer need not send connections to that node.
    void ignore_backend(const ClusterNode& node) { known_faults_.emplace("backend", node.name); }
    enum class Scope : std::uint8_t {
        kAll,
        kMembers,  // during a rollback, while the cause of other faults may still run elsewhere
    };
    // Prints what it waits for. The error is the finding that remains at the deadline.
    base::Status wait(base::SteadyTime deadline, Scope scope = Scope::kAll) const;

  private:
    explicit HealthGate(MasterHost host) : host_(std::move(host)) {}

    MasterHost host_;
    std::string leader_;
    std::set<std::pair<std::string, std::string>> known_faults_;  // check and subject
};

}  // namespace tools
