#pragma once
// Evaluator: runs a checked expression. One run each; one thread.

#include <algorithm>
#include <cstdint>
#include <limits>
#include <span>
#include <vector>

#include "api/schema/cel/ast.h"
#include "api/schema/cel/deadline.h"

namespace api::cel {

class Evaluator {
  public:
    Evaluator(std::span<const Value> variables, std::int64_t cost_limit, Deadline& deadline)
        : frame_(variables.begin(), variables.end()),
          limit_(std::min(cost_limit, std::numeric_limits<std::int64_t>::max() / 64)),
          deadline_(deadline) {}

    Value run(const Expr& e);
    std::int64_t cost() const { return cost_; }
    // A limit was exceeded: the result of run() means nothing.
    bool cancelled() const { return cost_ > limit_ || is_too_large_ || deadline_.has_passed(); }
    // The error that names that limit.
    Value cancellation() const;
    // See Program::Outcome.
    std::int64_t built() const { return built_; }

  private:
    // Both return false once it is cancelled. `steps` go to the deadline.
    bool spend(std::int64_t cost) { return spend(cost, cost); }
    bool spend(std::int64_t cost, std::int64_t steps);
    bool spend_on_call(const Expr& e, const Overload& overload, std::span<const Value> args);
    bool build(std::int64_t units);
    // Runs a call or a loop. If its result is a scalar, what it has built is freed.
    Value compute(const Expr& e);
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
    Deadline& deadline_;
    std::int64_t cost_ = 0;
    std::int64_t built_ = 0;
    bool is_too_large_ = false;
    int free_steps_ = 0;  // since the last one that had a cost
};

}  // namespace api::cel
