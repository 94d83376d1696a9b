#include "api/schema/cel/lazy_variables.h"

#include <fmt/format.h>

#include <utility>

namespace api::cel {
namespace {

// A chain of hundreds of variables would overflow the stack. Below this depth, the evaluations in
// progress are abandoned at no cost, and start again once the deepest variable is known.
constexpr int kMaxDepth = 4;
// All values stay in memory until the policy ends.
constexpr std::int64_t kMaxTotalBuilt = 4 * kMaxBuilt;

}  // namespace

void LazyVariables::Definitions::add(const std::string& name, base::Result<Program> program) {
    by_name_[name] = all_.size();
    all_.push_back({name, std::move(program)});
}

LazyVariables::LazyVariables(const Definitions& definitions, const std::vector<Value>* values,
                             CostBudget* cost)
    : definitions_(definitions), values_(values), cost_(cost), visible_(definitions.all_.size()) {}

std::optional<Value> LazyVariables::find(const Value& key) const {
    if (key.as<Value::Text>() == nullptr) return std::nullopt;
    const auto found = definitions_.by_name_.find(key.text());
    if (found == definitions_.by_name_.end() || found->second >= visible_) return std::nullopt;
    const std::size_t index = found->second;
    known_.resize(definitions_.all_.size());
    if (known_[index]) return known_[index];
    if (depth_ == 0) {
        for (std::vector<std::size_t> wanted{index}; !wanted.empty();) {
            evaluate(wanted.back());
            if (const auto first = std::exchange(postponed_, std::nullopt))
                wanted.push_back(*first);
            else
                wanted.pop_back();
        }
    } else if (!postponed_) {
        if (depth_ == kMaxDepth)
            postponed_ = index;
        else
            evaluate(index);
    }
    return known_[index] ? known_[index] : Value::error("the variable is postponed");
}

void LazyVariables::evaluate(std::size_t index) const {
    const auto& [name, program] = definitions_.all_[index];
    const auto fail = [&, &variable = name](const char* step, const std::string& why) {
        known_[index] = Value::error(
            fmt::format("composited variable \"{}\" fails to {}: {}", variable, step, why));
    };
    if (!program) return fail("compile", program.error().message);
    if (cost_->exceeded()) return fail("evaluate", CostBudget::kExceeded);
    const std::size_t outer = std::exchange(visible_, index);
    ++depth_;
    Program::Outcome outcome = program->run(*values_, CostBudget::kExpression);
    --depth_;
    visible_ = outer;
    if (postponed_) return;
    cost_->draw(outcome.cost);
    if (outcome.value.is_error()) return fail("evaluate", outcome.value.error_message());
    if (built_ + outcome.built > kMaxTotalBuilt) return fail("evaluate", kTooMuchBuilt);
    built_ += outcome.built;
    known_[index] = std::move(outcome.value);
}

}  // namespace api::cel
