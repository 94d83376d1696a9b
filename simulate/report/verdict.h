#pragma once
// The answer of a run. Pure.

#include <set>
#include <vector>

#include "simulate/report/metrics.h"

namespace simulate {

inline constexpr const char* kPass = "PASS";
inline constexpr const char* kFail = "FAIL";
inline constexpr const char* kInconclusive = "INCONCLUSIVE";

// Adds "expectations", "verdict", "passed" and "answer" to a run that is otherwise complete.
// Without expectations, the verdict is null. `subjects` has each Metric::subject that the run has
// had.
void judge(std::vector<Expectation> expectations, const std::set<std::string>& subjects,
           json::object* run);

// "; 2 were down already", or "".
std::string already_down(const json::value& health);

// FAIL if any of the runs fails, otherwise INCONCLUSIVE if any is, otherwise PASS.
std::string worst_verdict(const json::array& runs);

}  // namespace simulate
