#pragma once
// Whether the rules of a schema may take too long: upstream's limits of what they are estimated to
// cost, for the largest objects that the schema allows. Pure.

#include <string>

#include "api/schema/structural/node.h"

namespace api::structural {

// Appends rules that may cost too much, each (if `each`) or all together.
void check_rule_costs(const Props& schema, const Node& node, bool each, const std::string& path,
                      FieldErrors* errors);

}  // namespace api::structural
