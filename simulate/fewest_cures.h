#pragma once
// Each cure is chosen for one cause, but it may remove others too: a control-plane node also adds
// room, and one more replica behind a Service may do for all its workloads. This leaves out what
// the other cures make needless.

#include <functional>
#include <vector>

#include "simulate/cures.h"

namespace simulate {

// One workload with one cause, over all trials of a round.
struct Weakness {
    Finding worst;
    json::array trials;  // their names, that of `worst` first
    Cure cure;
    bool is_follow_up = false;  // it appeared once other cures were applied
};

// The steps of their cures. A cure may have the same step twice, but two cures share theirs.
json::array steps_of(const std::vector<Weakness>& weaknesses);

struct CureLab {
    std::function<Cure(const Weakness&, const NodesNeeded&)> cure_of;
    // The findings that the trials of those names would have after the steps.
    std::function<base::Result<std::vector<Finding>>(const json::array& steps,
                                                     const json::array& trials)>
        findings_after;
};

// Returns `weaknesses` with cures from which no added node, and no cure of a workload that shares
// its floor with another, can be left out without a finding. It runs no trial if there is no such
// cure, and fails only if `lab` does.
base::Result<std::vector<Weakness>> with_fewest_cures(std::vector<Weakness> weaknesses,
                                                      NodesNeeded needed, const CureLab& lab);

}  // namespace simulate
