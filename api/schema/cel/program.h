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
#include "api/schema/cel/value.h"

namespace api::cel {

struct Expr;

struct Variable {
    std::string name;
    TypePtr type;
};

// Declared as the last variable, this enables cel.bind(). It needs no value.
Variable bind_macro();

// What the results of functions may hold at one time in an expression. A unit is an element, or
// about 10 bytes of text. Upstream has no such limit: its cost does not bound the memory.
inline constexpr std::int64_t kMaxBuilt = 1'000'000;
inline constexpr const char* kTooMuchBuilt =
    "operation cancelled: its values exceeded the limit of memory";

class Program {
  public:
    // InvalidArgument with all that is wrong, as cel-go tells it ("ERROR: <input>:1:6: …").
    // DeadlineExceeded if there is a current Deadline, and it passes.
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
        bool cancelled = false;  // `cost` is above the limit that was given
        // A limit that upstream does not have has ended it: the deadline, or kMaxBuilt.
        bool is_interrupted = false;
        std::int64_t built = 0;  // what `value` may hold, in the units of kMaxBuilt
    };
    // `values`: of the variables, in their order. What they refer to must live as long as the
    // outcome. It runs under the current Deadline, or else under one of its own.
    Outcome run(std::span<const Value> values, std::int64_t cost_limit) const;

  private:
    std::shared_ptr<const Expr> expr_;
    std::vector<std::string> used_;
    std::string strict_error_;
};

}  // namespace api::cel
