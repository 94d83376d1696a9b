#include "hosts/lifecycle/doctor/health_gate.h"

#include <thread>

#include "hosts/lifecycle/host_api.h"
#include "hosts/lifecycle/progress.h"

namespace tools {
namespace {

bool forbids_restarts(const Finding& f) {
    return f.check == "quorum" || f.check == "member" || f.check == "isolated" ||
           f.check == "cluster" || f.check == "hash";
}

// The load balancer must have taken a node back before the next one stops.
bool closes_gate(const Finding& f) {
    return f.is_error || forbids_restarts(f) || f.check == "backend" ||
           (f.check == "unchecked" &&
            (f.subject == "the controllers" || f.subject == "the scheduler"));
}

}  // namespace

base::Result<HealthGate> HealthGate::open(const MasterHost& host, bool dry_run) {
    HealthGate gate(host);
    const boost::json::value facts = gather_facts(host, {kMaxCheckTime, dry_run});
    const std::vector<Finding> findings = diagnose(facts);
    for (const Finding& f : findings) {
        if (forbids_restarts(f)) return base::unavailable(f.problem + " " + f.cure);
        // An interrupted rollout may have caused it.
        if (!closes_gate(f) || std::ranges::count(findings, "trial", &Finding::check) > 0) continue;
        say("a fault exists already: {}", f.problem);
        gate.known_faults_.emplace(f.check, f.subject);
    }
    for (const std::string& what : unfinished_scans(facts))
        say("not checked in time: {}", what);
    gate.leader_ = string_at(facts, "/members/0/status/leader");
    return gate;
}

base::Status HealthGate::wait(base::SteadyTime deadline, Scope scope) const {
    for (std::string reported;; std::this_thread::sleep_for(base::Millis(2000))) {
        const auto findings =
            diagnose(gather_facts(host_, {kMaxCheckTime, scope == Scope::kMembers}));
        const auto fault = std::ranges::find_if(findings, [&](const Finding& f) {
            if (scope == Scope::kMembers && !forbids_restarts(f) && f.check != "apiserver")
                return false;
            return closes_gate(f) && !known_faults_.contains({f.check, f.subject});
        });
        if (fault == findings.end()) return {};
        const std::string problem = fault->problem.substr(0, fault->problem.size() - 1);
        if (std::chrono::steady_clock::now() > deadline) return base::unavailable(problem);
        if (problem != std::exchange(reported, problem)) say("waiting: {}", problem);
    }
}

}  // namespace tools
