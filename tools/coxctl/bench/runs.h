#pragma once
// The rows of `coxctl bench`, in their order. Blocking; main thread.

#include <memory>
#include <vector>

#include "tools/coxctl/bench/subject.h"

namespace tools::bench {

struct Plan {
    // Each workload is measured with each of these, or with each rate and the only number here.
    std::vector<int> clients;
    std::vector<double> rates;
    // Has what all rows share.
    Pace pace;
    // Otherwise, only the workloads that ask for one have `pace.warmup`.
    bool warms_up_all = false;
    // With Results::p99_ms, the clients of the closed loop with which a search begins.
    int peak_clients = 0;
};

// Measures `results->workloads` on each subject, and adds the rows and the notes. After an error or
// an interruption, it has what was measured until then.
base::Status measure_all(const std::vector<std::unique_ptr<Subject>>& subjects, const Plan& plan,
                         Results* results);

}  // namespace tools::bench
