#pragma once
// Expressions of the Common Expression Language that objects hold: what they may speak of, and
// whether they can be used. Pure.

#include <string>
#include <string_view>
#include <vector>

#include "api/kinds/place.h"
#include "api/schema/cel/program.h"

namespace kinds {

using ExpressionVariables = std::vector<api::cel::Variable>;

// What a webhook's conditions, and a policy's expressions, are told of a write; in the order of the
// values that they are run with.
ExpressionVariables webhook_variables();
ExpressionVariables policy_variables();
// The same for expressions that change something, with the types of what they may make: Object and
// JSONPatch, whose values are null.
ExpressionVariables mutation_variables();
ExpressionVariables without(ExpressionVariables variables, std::string_view name);
// Gives `request` and `namespaceObject` their types, for validation. Stored expressions are
// compiled without them, because earlier releases did not check their fields.
ExpressionVariables with_declared_types(ExpressionVariables variables);
// The type that a policy's variable with this expression has in the expressions after it.
api::cel::TypePtr variable_type(const std::string& text, const ExpressionVariables& variables);

// Of a policy or a match condition. Its type must be exactly `wanted`, unless that is kDyn.
void check_admission_expression(const std::string& text, const ExpressionVariables& variables,
                                api::cel::Type::Kind wanted, const Place& at);
// Of a configuration file. Its type may also be dyn.
void check_expression(const std::string& text, const ExpressionVariables& variables,
                      api::cel::Type::Kind wanted, const Place& at);
// Of the value of a policy's audit annotation: a text, or null.
void check_audit_expression(const std::string& text, const ExpressionVariables& variables,
                            const Place& at);
// Of a mutation. `wanted`: the type as text, "Object" or "list(JSONPatch)".
void check_mutation_expression(const std::string& text, const ExpressionVariables& variables,
                               const char* wanted, const Place& at);
// Whether it chooses devices, and not too slowly.
void check_device_selector(const std::string& text, const Place& at);

}  // namespace kinds
