#pragma once
// Fields that stand more than once in an object of a JSON text, at any depth. Decoding finds those
// of known types; this finds them where no type is known: in custom objects and in patches. Pure.

#include <string_view>

#include "api/codec/json.h"

namespace api {

// Only so many unknown or duplicate fields are reported, each with so many bytes of its path.
inline constexpr std::size_t kMaxProblems = 100;
inline constexpr std::size_t kMaxProblemPath = 1024;

// Adds `duplicate field "spec.foo"` for each that is not among the problems. What is no JSON ends
// the search.
void find_duplicates(std::string_view json, JsonProblems* problems);

}  // namespace api
