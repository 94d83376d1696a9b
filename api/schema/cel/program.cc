#include "api/schema/cel/program.h"

#include <algorithm>

#include "api/schema/cel/checker.h"
#include "api/schema/cel/evaluator.h"
#include "api/schema/cel/parser.h"

namespace api::cel {

base::Result<Program> Program::compile(std::string_view text,
                                       const std::vector<Variable>& variables) {
    constexpr std::int64_t kStepsPerByte = 2;
    Deadline none(Deadline::kNone);
    Deadline& deadline = Deadline::current_or(none);
    const auto too_slow = [&] {
        return base::Error(base::Code::kDeadlineExceeded, deadline.reason());
    };
    if (!deadline.reserve(kStepsPerByte * std::ssize(text))) return too_slow();
    Issues issues;
    Program out;
    std::shared_ptr<Expr> expr = parse(text, &issues);
    const Issues strict = expr ? check(expr.get(), variables, &out.used_, &issues) : Issues();
    if (deadline.has_passed()) return too_slow();
    if (!strict.empty()) out.strict_error_ = to_text(strict, text);
    if (!issues.empty()) return base::invalid_argument(to_text(issues, text));
    out.expr_ = std::move(expr);
    return out;
}

const TypePtr& Program::type() const {
    return expr_->type;
}

bool Program::uses(std::string_view variable) const {
    return std::find(used_.begin(), used_.end(), variable) != used_.end();
}

Program::Outcome Program::run(std::span<const Value> values, std::int64_t cost_limit) const {
    Deadline own;
    const Deadline::Scope scope(Deadline::current_or(own));
    Evaluator evaluator(values, cost_limit, *Deadline::current());
    Value value = evaluator.run(*expr_);
    const bool is_too_costly = evaluator.cost() > cost_limit;
    if (evaluator.cancelled()) value = evaluator.cancellation();
    return {std::move(value), evaluator.cost(), is_too_costly,
            evaluator.cancelled() && !is_too_costly, evaluator.built()};
}

}  // namespace api::cel
