#pragma once
// Checker: gives each part of an expression its type, finds the functions that it calls, and says
// what does not fit. Pure.

#include <string>
#include <vector>

#include "api/schema/cel/ast.h"
#include "api/schema/cel/issue.h"
#include "api/schema/cel/program.h"

namespace api::cel {

// `used` receives the names of the variables that the expression looks at, each once.
// Returns the issues for Program::strict_error().
Issues check(Expr* expr, const std::vector<Variable>& variables, std::vector<std::string>* used,
             Issues* issues);

}  // namespace api::cel
