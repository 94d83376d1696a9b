#pragma once
// Program: an expression of the Common Expression Language, parsed and checked once, run often.
// With the libraries that Kubernetes 1.37 has for custom resources. Immutable; any thread.

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "schema/cel/value.h"

namespace api::cel {

struct Expr;

struct Variable {
    std::string name;
    TypePtr type;
};

// Declared as the last variable, this enables cel.bind(). It needs no value.
Variable bind_macro();

// The work that all expressions of one object or policy may do, for each unit of their cost budget.
inline constexpr std::int64_t kTotalWorkPerCost = 2;

class Program {
  public:
    // InvalidArgument with all that is wrong, as cel-go tells it ("ERROR: <input>:1:6: …").
    static base::Result<Program> compile(std::string_view text,
                                         const std::vector<Variable>& variables);

    const TypePtr& type() const;
    // Why kube-apiserver would not compile it, or "". Validation rejects such an expression, but
    // one that is already stored still runs.
    const std::string& strict_error() const { return strict_error_; }
    // Whether the expression looks at the variable.
    bool uses(std::string_view variable) const;

    struct Outcome {
        Value value;  // or an error
        std::int64_t cost = 0;   // in upstream's units, and at most what upstream charges
        bool cancelled = false;  // it has exceeded a limit, and `cost` is above the one given
        // About the elements that it has visited. Upstream's cost leaves out much of that, such as
        // the content of compared objects, and relies on a deadline instead.
        std::int64_t work = 0;
        bool is_overworked = false;  // it was cancelled by a limit that upstream does not have
    };
    // `values`: of the variables, in their order. What they refer to must live as long as the
    // outcome.
    Outcome run(std::span<const Value> values, std::int64_t cost_limit) const;

  private:
    std::shared_ptr<const Expr> expr_;
    std::vector<std::string> used_;
    std::string strict_error_;
};

}  // namespace api::cel
