#pragma once
// The objects of the validation tests in test/data/kinds. Each is valid, or breaks one rule, so
// together they lead the fuzzer to every field that has a rule.

#include <boost/json/value.hpp>
#include <map>
#include <string>
#include <vector>

namespace fuzz {

// By "apps/v1 Deployment". The first object of each kind is valid.
std::map<std::string, std::vector<boost::json::value>> read_examples();

}  // namespace fuzz
