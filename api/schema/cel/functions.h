#pragma once
// The functions and operators that expressions may call: tables of signatures with what carries
// them out, a file a library. Pure; any thread.

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "api/schema/cel/value.h"

namespace api::cel {

struct Arguments : std::span<const Value> {
    Comparer& equal;
};

// How the time that a call takes grows.
enum class Cost {
    kUnit,
    kPrefix,    // with the size of the second argument
    kConstant,  // but for reading texts
    kLinear,    // with the size of the arguments
    kProduct,   // with the arguments' sizes, multiplied; the square of a single one
    kRegex,     // the same, and a pattern is compiled
    kNumber,    // with the number that is its argument
    kAccess     // somebody is asked: a third of what an expression may cost
};

// A line of a table. Signatures are as
//     size(string): int
//     (string).startsWith(string): bool       a member of a string
//     _+_(list(A), list(A)): list(A)          A may be any type, but one
struct Function {
    std::string_view signature;
    // The arguments are of the signature's types, as far as these say; none is an error.
    Value (*run)(Arguments args);
    Cost cost = Cost::kLinear;
};

struct Overload {
    bool member = false;  // the first parameter is the receiver
    std::vector<TypePtr> params;
    TypePtr result;
    Value (*run)(Arguments args) = nullptr;
    Cost cost = Cost::kLinear;
};

// Null when there is no function of that name ("size", "_+_", "ip.isCanonical").
const std::vector<Overload>* find_function(std::string_view name);

// Libraries.
std::span<const Function> operator_functions();
std::span<const Function> conversion_functions();
std::span<const Function> string_functions();
std::span<const Function> regex_functions();
std::span<const Function> list_functions();
std::span<const Function> time_functions();
std::span<const Function> optional_functions();
std::span<const Function> url_functions();
std::span<const Function> address_functions();  // ip, cidr
std::span<const Function> quantity_functions();
std::span<const Function> semver_functions();
std::span<const Function> format_functions();
std::span<const Function> authorizer_functions();

}  // namespace api::cel
