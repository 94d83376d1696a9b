#pragma once
// A chaos test: kills and pauses the members of a temporary cluster while clients write, and checks
// what those saw. Blocking; main thread.

#include <functional>
#include <string>
#include <vector>

#include "base/loop.h"
#include "base/result.h"

namespace tools::chaos {

// A fault that the cluster has recovered from.
struct Fault {
    std::string action;  // "kill" or "pause"
    std::string role;    // the member's role before it: "leader" or "follower"
    std::string member;
    base::Millis duration{0};
    // The longest time without an acknowledged write, for a client of one of the other members.
    base::Millis datastore_wait{0};
    base::Millis kubernetes_wait{0};
    std::string leader;  // while the member was down
    bool is_new_leader = false;
};

struct Check {
    std::string name;       // stable, for scripts
    std::string guarantee;  // a sentence
    std::string coverage;   // what was checked, and how much of it
    // A guarantee that could not be checked has a violation too.
    std::vector<std::string> violations;
};

struct Report {
    std::vector<Fault> faults;
    std::vector<Check> checks;
    // After a violation, a new directory with the members' logs and the clients' operations.
    std::string evidence;

    bool has_passed() const;
};

struct Options {
    // It determines the order and the durations of the faults, but not the cluster's timing.
    std::uint64_t seed = 0;
    // No fault starts after this time, except the first.
    base::Millis duration{0};
    std::function<void(const Fault&)> on_fault;
};

// Fails only if the cluster does not start. The process must have one thread.
base::Result<Report> run(const Options& options);

}  // namespace tools::chaos
