#pragma once
// What an expression may cost at most, before it runs: cel-go's checker/cost.go with Kubernetes'
// libraries. Pure.

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "api/schema/cel/program.h"

namespace api::cel {

// How large a value may be, as a schema bounds it.
struct Extent {
    std::uint64_t size = 0;           // characters, elements or entries; 0 for what has none
    const Extent* element = nullptr;  // of a list, or the values of a map; null: unknown
    std::map<std::string, const Extent*, std::less<>> fields;  // by their names in expressions
    std::uint64_t key_size = 0;
};

inline constexpr std::uint64_t kUnbounded = ~std::uint64_t{0};
// Both stop at kUnbounded.
std::uint64_t add_costs(std::uint64_t a, std::uint64_t b);
std::uint64_t multiply_costs(std::uint64_t a, std::uint64_t b);

// Of an expression that compiles; kUnbounded once the current Deadline has passed.
// All variables are as large as `self`.
// With `self_is_fallback`, so is a field or an element of a computed value. That is how
// kube-apiserver estimates CRD rules, so it decides which CRDs are valid.
std::uint64_t estimate_cost(std::string_view text, const std::vector<Variable>& variables,
                            const Extent& self, bool self_is_fallback = true);

// The same formulas for one call, with the sizes of its actual arguments. Their own cost is extra.
std::uint64_t actual_cost(const Expr& call, std::span<const Value> args);

}  // namespace api::cel
