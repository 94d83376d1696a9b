#pragma once
// Evaluator: runs a checked expression. One run each; one thread.

#include <algorithm>
#include <cstdint>
#include <limits>
#include <span>
#include <vector>

#include "api/budget.h"
#include "schema/cel/ast.h"

namespace api::cel {

class Evaluator {
  public:
    Evaluator(std::span<const Value> variables, std::int64_t cost_limit)
        : frame_(variables.begin(), variables.end()),
          limit_(std::min(cost_limit, std::numeric_limits<std::int64_t>::max() / 64)) {}

    Value run(const Expr& e);
    std::int64_t cost() const { return cost_; }
    // The limit was passed: the answer is an error and means nothing.
    bool cancelled() const { return cost_ > limit_; }
    // See Program::Outcome.
    std::int64_t work() const { return work_; }
    bool is_overworked() const { return is_overworked_; }

  private:
    // False when that is more than is left.
    bool spend(std::int64_t cost) { return spend(cost, cost); }
    bool spend(std::int64_t cost, std::int64_t work);
    bool spend_on_call(const Expr& e, const Overload& overload, std::span<const Value> args);
    // Limited to the work that is left.
    Comparer comparer() const;
    void cancel_as_overworked();
    Value select(const Expr& e);
    Value field(const Value& target, const Expr& e);
    Value call(const Expr& e);
    Value logical(const Expr& e, bool decisive);
    Value optional_call(const Expr& e);
    Value dispatch(const Expr& e, std::span<const Value> args);
    Value list(const Expr& e);
    Value map(const Expr& e);
    Value loop(const Expr& e);
    Value loop_over(const Expr& e, const Value& range);

    // What a loop has put together so far.
    struct Gathered {
        std::vector<Value> list;
        std::vector<std::pair<Value, Value>> entries;
        std::int64_t count = 0;
        Value error;           // the first one; null for none
        bool decided = false;  // nothing that follows can change the outcome
    };
    void step(const Expr& e, const Value& first, const Value& second, Gathered* out);
    static Value result(const Expr& e, Gathered gathered);

    std::vector<Value> frame_;  // variables by their slots
    std::int64_t limit_;
    std::int64_t cost_ = 0;
    std::int64_t work_ = 0;
    std::int64_t built_ = 0;  // the work of the calls that allocate their results
    bool is_overworked_ = false;
    int free_steps_ = 0;  // since the last one that had a cost
    Budget budget_;  // for the results of functions
};

}  // namespace api::cel
