#pragma once
// The results of `coxctl bench`, as a table and as JSON. Pure.

#include <boost/json/value.hpp>

#include "tools/coxctl/bench/load.h"

namespace tools::bench {

struct Row {
    std::string workload;
    int clients = 0;
    Measurement measurement;
};

// What was measured on one datastore.
struct Results {
    std::string name;
    std::size_t members = 0;
    bool has_tls = false;
    std::string prefix;
    std::vector<Row> rows;
};

// One target, or two with the same rows side by side. The ratio is the first's rate to the
// second's.
std::string format_table(const std::vector<Results>& targets);

boost::json::value to_json(const std::vector<Results>& targets);

// "1,234,567"
std::string with_commas(std::int64_t number);

}  // namespace tools::bench
