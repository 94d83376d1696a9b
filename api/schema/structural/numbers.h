#pragma once
// Bounds, multiples and formats of numbers, as kube-openapi checks them. Pure.

#include <boost/json/value.hpp>
#include <optional>
#include <string>
#include <vector>

#include "api/schema/structural/node.h"

namespace api::structural {

struct NumberFault {
    std::string text;        // "should be less than 5"
    bool placeless = false;  // told without the place as a cause's field
    // Instead of `text`: the schema's factor, which is none.
    std::optional<double> factor = {};
};

// What the schema has against the number.
std::vector<NumberFault> number_faults(const boost::json::value& number, const Node& node);

// Whether JSON can tell it from no integer: 3.0, but not 1e300.
bool is_whole(double value);

}  // namespace api::structural
