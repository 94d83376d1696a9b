#pragma once
// The answer of a run. Pure.

#include <set>
#include <string_view>
#include <vector>

#include "simulate/model/finding.h"
#include "simulate/model/metrics.h"

namespace simulate {

// The worst first.
enum class Verdict { kFail, kInconclusive, kPass };
const char* verdict_name(Verdict verdict);
// The reverse. `name` must be one of those.
Verdict verdict_named(std::string_view name);
// Of a run that judge() has completed. One without expectations passes.
Verdict run_verdict(const json::value& run);

struct Evidence {
    std::vector<Finding> findings;
    std::set<std::string> subjects;  // each Metric::subject that the run has had
    bool is_doubtful = false;        // an assumption counts
    bool is_trial = false;           // of a check, where the findings account for all losses
};

// Adds "expectations", "verdict", "passed" and "answer" to a run that is otherwise complete.
// Without expectations, the verdict is null.
void judge(std::vector<Expectation> expectations, const Evidence& evidence, json::object* run);

// "; 2 were down already", or "".
std::string already_down(const json::value& health);

// FAIL if any of the runs fails, otherwise INCONCLUSIVE if any is, otherwise PASS.
Verdict worst_verdict(const json::array& runs);

}  // namespace simulate
