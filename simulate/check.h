#pragma once
// `coxswain simulate check`: tries the failures and upgrades that every cluster meets, finds a cure
// for each cause of an outage, and tries them all again with the cures applied.

#include "simulate/command.h"
#include "simulate/model/scenario.h"

namespace simulate {

// Returns "check" and "runs" of the report. It forks.
base::Result<json::object> run_check(Scenario setup, Input input, const CheckOptions& options,
                                     const Progress& progress);

}  // namespace simulate
