#pragma once
// CostBudget: the cost that the expressions of one admission policy, or one list of match
// conditions, may have together. Source: k8s.io/apiserver's pkg/apis/cel. One thread.

#include <cstdint>
#include <span>
#include <utility>

#include "api/schema/cel/program.h"

namespace api::cel {

class CostBudget {
  public:
    static constexpr std::int64_t kExpression = 1'000'000;
    static constexpr std::int64_t kMatchConditions = 2'500'000;
    static constexpr std::int64_t kPolicy = 10'000'000;
    static constexpr const char* kExceeded =
        "validation failed due to running out of cost budget, no further validation rules will be "
        "run";

    explicit CostBudget(std::int64_t total) : left_(total) {}

    // The program's value. An error if it did not compile, or once the budget is exceeded.
    Value run(const base::Result<Program>& program, std::span<const Value> values) {
        if (!program) return Value::error(program.error().message);
        if (exceeded()) return Value::error(kExceeded);
        auto outcome = program->run(values, kExpression);
        draw(outcome.cost);
        return exceeded() ? Value::error(kExceeded) : std::move(outcome.value);
    }
    void draw(std::int64_t cost) { left_ -= cost; }
    bool exceeded() const { return left_ < 0; }

  private:
    std::int64_t left_;
};

}  // namespace api::cel
