#pragma once
// The results of `coxctl bench`, as a table, as JSON and as a page. Pure.

#include <boost/json/object.hpp>

#include "tools/coxctl/bench/results.h"

namespace tools::bench {

// Two targets stand side by side, with the ratio of the first's rate to the second's. The steps of
// a search have a table for each target instead, and the highest rates follow.
std::string format_table(const Results& results);

boost::json::object to_json(const Results& results);

// One HTML file that loads nothing.
std::string to_html(const Results& results);

}  // namespace tools::bench
