#pragma once
// A trace of job arrivals: a CSV file with one Job in each row. See docs/simulate.md.

#include <boost/json/value.hpp>
#include <map>
#include <string>
#include <vector>

#include "base/loop.h"
#include "base/result.h"

namespace simulate {

// An annotation of the Jobs of a trace.
inline constexpr const char* kFromTrace = "simulate.coxswain.io/trace";

struct Arrival {
    // The Job, without a namespace.
    boost::json::value job() const;

    int line = 0;
    base::Millis at{0};  // after the start of its step
    base::Millis duration{0};
    std::string name;  // "": generated
    int pods = 1;
    std::string priority_class;
    std::vector<std::pair<std::string, std::string>> requests;
};

// Where a file with other headings has a value, and the unit of its plain numbers.
struct TraceColumn {
    std::string heading;
    std::string unit;  // "": not stated
};
// By our name for the value.
using TraceColumns = std::map<std::string, TraceColumn>;

// InvalidArgument unless `name` is a value of a trace, and `unit` is "" or one of its units.
base::Status check_trace_column(const std::string& name, const std::string& unit);

// In the order of arrival. With `columns`, all others are ignored, and times count from the first
// arrival. Errors name the file and the line. Blocking.
base::Result<std::vector<Arrival>> read_trace(const std::string& file, const TraceColumns& columns);

}  // namespace simulate
