#include "schema/cel/program.h"

#include <algorithm>

#include "schema/cel/checker.h"
#include "schema/cel/evaluator.h"
#include "schema/cel/parser.h"

namespace api::cel {

base::Result<Program> Program::compile(std::string_view text,
                                       const std::vector<Variable>& variables) {
    Issues issues;
    Program out;
    std::shared_ptr<Expr> expr = parse(text, &issues);
    const Issues strict = expr ? check(expr.get(), variables, &out.used_, &issues) : Issues();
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
    Evaluator evaluator(values, cost_limit);
    Value value = evaluator.run(*expr_);
    return {std::move(value), evaluator.cost(), evaluator.cancelled(), evaluator.work(),
            evaluator.is_overworked()};
}

}  // namespace api::cel
