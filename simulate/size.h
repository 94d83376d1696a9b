#pragma once
// `coxswain simulate size`: searches for the cheapest fixed sizes of a scenario's pools with which
// its expectations hold for several seeds. The search is local, and assumes that a further node
// does no harm.

#include "simulate/model/scenario.h"

namespace simulate {

// Returns "size" and "runs" of the report. InvalidArgument unless the scenario has expectations,
// and pools with a maximum and a price. It forks.
base::Result<json::object> run_size(const Scenario& scenario, const Dump& dump, std::size_t seeds,
                                    const Progress& progress);

}  // namespace simulate
