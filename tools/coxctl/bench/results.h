#pragma once
// What `coxctl bench` has measured. Pure.

#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "tools/coxctl/bench/measurement.h"
#include "tools/coxctl/bench/workload.h"

namespace tools::bench {

// Of a datastore or an API server.
struct Description {
    std::string name;
    std::size_t members = 0;          // of a datastore
    std::size_t reached_members = 0;  // that responded at the start
    bool has_tls = false;
    bool is_unoptimized = false;  // as an API server of ours says
    std::string version;          // as the server has sent it, so it may be any bytes
    std::string prefix;           // of the keys, or of the objects' names
};

struct Row {
    std::string workload;
    int clients = 0;
    double rate = 0;  // of its schedule; 0 for a closed loop
    Measurement measurement;
    std::optional<bool> holds{};  // for a step of --p99
};

struct TargetResults {
    // The highest rate of a step that holds, or 0.
    double highest_rate(std::string_view workload) const {
        double out = 0;
        for (const Row& row : rows)
            if (row.workload == workload && row.holds == true) out = std::max(out, row.rate);
        return out;
    }

    Description description;
    std::vector<Row> rows{};
    // The workloads whose search has come to its end. For the others, a higher rate may hold.
    std::set<std::string> searched{};
};

struct Results {
    std::vector<TargetResults> targets;  // one or two
    std::vector<Workload> workloads;
    double p99_ms = 0;  // that a step must hold; 0 without --p99
    // The conditions of the run.
    std::int64_t started_at = 0;  // Unix time
    std::size_t cores = 0;
    std::vector<std::string> notes;  // that qualify the figures
};

}  // namespace tools::bench
