#pragma once
// One run of a scenario, from its files to its report.

#include <functional>

#include "simulate/scenario.h"

namespace simulate {

// Returns an element of the JSON report's "runs". The same files give the same result. `progress`
// is called with the time reached, which is negative during the warm-up. Errors name the file.
base::Result<json::object> run_scenario(const Scenario& scenario,
                                        const std::function<void(base::Millis)>& progress);

}  // namespace simulate
