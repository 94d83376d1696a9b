#pragma once
// The smallest change that should remove a cause, as the steps of a scenario. Pure.

#include "simulate/report/diagnosis.h"

namespace simulate {

struct Cure {
    std::string text;
    json::array steps;  // empty if the change cannot be simulated
};

// `runs` are the trials that have shown the cause.
Cure cure_for(Cause cause, const std::string& workload, const json::array& runs,
              const Mirror& mirror);

}  // namespace simulate
