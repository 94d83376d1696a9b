#pragma once
// A trace of job arrivals: a CSV file with one Job in each row. See docs/simulate.md.

#include <boost/json/value.hpp>
#include <map>
#include <string>
#include <vector>

#include "base/loop.h"
#include "base/result.h"

namespace simulate {

struct Arrival {
    // The Job, without a namespace. It is deleted when it has finished.
    boost::json::value job() const;

    int line = 0;
    base::Millis at{0};  // after the start of its step
    base::Millis duration{0};
    std::string name;  // "": generated
    int pods = 1;
    std::string priority_class;
    std::vector<std::pair<std::string, std::string>> requests;
};

// In the order of arrival. Errors name the file and the line. Blocking.
base::Result<std::vector<Arrival>> read_trace(const std::string& file);

}  // namespace simulate
