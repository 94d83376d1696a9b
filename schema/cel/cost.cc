#include "schema/cel/cost.h"

#include <algorithm>
#include <cmath>
#include <deque>
#include <set>

#include "schema/cel/checker.h"
#include "schema/cel/parser.h"

namespace api::cel {

std::uint64_t add_costs(std::uint64_t a, std::uint64_t b) {
    return a > kUnbounded - b ? kUnbounded : a + b;
}

std::uint64_t multiply_costs(std::uint64_t a, std::uint64_t b) {
    std::uint64_t out = 0;
    return __builtin_mul_overflow(a, b, &out) ? kUnbounded : out;
}

namespace {

using Kind = Expr::Kind;

// Reading a character, and a character of a pattern.
constexpr double kRead = 0.1, kPattern = 0.25;

std::uint64_t scaled(std::uint64_t size, double factor) {
    const double out = std::ceil(static_cast<double>(size) * factor);
    return out >= 1.8e19 ? kUnbounded : static_cast<std::uint64_t>(out);
}

struct Estimate {
    std::uint64_t cost = 0;
    const Extent* extent = nullptr;  // null: unknown
    std::uint64_t size() const { return extent == nullptr ? kUnbounded : extent->size; }
};

class Estimator {
  public:
    Estimator(std::size_t variables, const Extent& self) : scope_(variables, &self) {}

    Estimate estimate(const Expr& e) {
        switch (e.kind) {
            case Kind::kLiteral:
                return {0, make(e.literal.as<Value::Text>() == nullptr ? 1 : e.literal.size())};
            case Kind::kIdent:
                return {1, scope_[e.slots[0]]};
            case Kind::kSelect:
            case Kind::kHas:
                return select(e);
            case Kind::kCall:
                return call(e);
            case Kind::kList:
            case Kind::kMap:
                return collection(e);
            case Kind::kLoop:
                return loop(e);
        }
        return {};
    }

  private:
    const Extent* make(std::uint64_t size, const Extent* element = nullptr) {
        made_.push_back({size, element, {}});
        return &made_.back();
    }
    // Whichever of the two it is.
    const Extent* either(const Extent* a, const Extent* b) {
        if (a == nullptr || b == nullptr) return nullptr;
        if (a == b) return a;
        const Extent* element = a->element == nullptr || b->element == nullptr
                                    ? nullptr
                                    : either(a->element, b->element);
        return make(std::max(a->size, b->size), element);
    }

    Estimate select(const Expr& e) {
        const Estimate target = estimate(*e.args[0]);
        if (e.kind == Kind::kHas) return {target.cost, make(1)};
        const Extent* out = nullptr;
        if (target.extent != nullptr) {
            const auto it = target.extent->fields.find(e.name);
            out = it == target.extent->fields.end() ? target.extent->element : it->second;
        }
        const auto kind = e.args[0]->type->kind;
        const bool counts = kind == Type::Kind::kMap || kind == Type::Kind::kObject;
        return {add_costs(target.cost, counts ? 1 : 0), out};
    }

    Estimate collection(const Expr& e) {
        const bool map = e.kind == Kind::kMap;
        std::uint64_t cost = map ? 30 : 10;
        const Extent* element = make(0);
        for (std::size_t i = 0; i < e.args.size(); ++i) {
            const Estimate part = estimate(*e.args[i]);
            cost = add_costs(cost, part.cost);
            if (!map || i % 2 == 1) element = either(element, part.extent);
        }
        return {cost, make(map ? e.args.size() / 2 : e.args.size(), element)};
    }

    Estimate loop(const Expr& e) {
        const Estimate range = estimate(*e.args[0]);
        const Extent* element = range.extent == nullptr ? nullptr : range.extent->element;
        const bool keys = e.args[0]->type->kind == Type::Kind::kMap;
        const std::size_t before = scope_.size();
        scope_.resize(std::max(before, e.slots.back() + 1));
        // One variable is a map's key; two are a key or place, and a value.
        scope_[e.slots[0]] = keys || e.slots.size() > 1 ? make(0) : element;
        if (e.slots.size() > 1) scope_[e.slots[1]] = element;
        if (e.name == "bind") scope_[e.slots[0]] = range.extent;
        Estimate body;
        for (std::size_t i = 1; i < e.args.size(); ++i) {
            const Estimate part = estimate(*e.args[i]);
            body = {add_costs(body.cost, part.cost), part.extent};
        }
        scope_.resize(before);
        if (e.name == "bind" || e.name == "optMap" || e.name == "optFlatMap")
            return {add_costs(range.cost, body.cost), body.extent};
        // What cel-go's form of each loop does beside the body, in a round.
        const std::uint64_t round = e.name == "all"          ? 3
                                    : e.name == "exists"     ? 4
                                    : e.name == "exists_one" ? 2
                                                             : 13;
        const std::uint64_t rounds = multiply_costs(range.size(), add_costs(body.cost, round));
        const bool test = round < 13;
        const Extent* out = test                 ? make(1)
                            : e.name == "filter" ? make(range.size(), element)
                                                 : make(range.size(), body.extent);
        return {add_costs(add_costs(range.cost, rounds), test ? 1 : 11), out};
    }

    Estimate call(const Expr& e) {
        std::vector<Estimate> args;
        std::uint64_t cost = 0;
        for (const auto& arg : e.args) {
            args.push_back(estimate(*arg));
            cost = add_costs(cost, args.back().cost);
        }
        if (e.name == "_&&_" || e.name == "_||_") return {cost, make(1)};
        if (e.name == "_?_:_")
            return {add_costs(args[0].cost, std::max(args[1].cost, args[2].cost)),
                    either(args[1].extent, args[2].extent)};
        const Estimate own = call_alone(e, args);
        return {add_costs(cost, own.cost), own.extent};
    }

    // Without its arguments.
    Estimate call_alone(const Expr& e, const std::vector<Estimate>& args) {
        static const std::set<std::string_view> kReaders = {
            "lowerAscii", "upperAscii", "substring", "trim",   "url",          "isURL",
            "ip",         "isIP",       "cidr",      "isCIDR", "quantity",     "isQuantity",
            "semver",     "isSemver",   "bytes",     "format", "strings.quote"};
        static const std::set<std::string_view> kComparisons = {"_==_", "_!=_", "_<_",
                                                                "_<=_", "_>_",  "_>=_"};
        const std::string& name = e.name;
        const auto size = [&](std::size_t i) { return i < args.size() ? args[i].size() : 0; };
        const Extent* element =
            args.empty() || args[0].extent == nullptr ? nullptr : args[0].extent->element;
        if (kComparisons.contains(name))
            return {scaled(std::min(size(0), size(1)), kRead), make(1)};
        if (name == "_[_]" || name == "_[?_]") return {1, element};
        if (name == "@in" && e.args[1]->type->kind == Type::Kind::kList) return {size(1), make(1)};
        if (name == "matches" || name == "find" || name == "findAll")
            return {multiply_costs(scaled(add_costs(size(0), 1), kRead), scaled(size(1), kPattern)),
                    make(name == "matches" ? 1 : size(0))};
        if (name == "contains")
            return {multiply_costs(scaled(size(0), kRead), scaled(size(1), kRead)), make(1)};
        if (name == "startsWith" || name == "endsWith") return {scaled(size(1), kRead), make(1)};
        if (name == "_+_") return sum(e, args);
        if (name == "split") return {scaled(size(0), 2 * kRead), make(size(0), make(size(0)))};
        if (name == "replace")
            return {scaled(size(0), 2 * kRead),
                    make(multiply_costs(add_costs(size(0), 1), add_costs(size(2), 1)))};
        if (name == "join") {
            const std::uint64_t each =
                add_costs(element == nullptr ? kUnbounded : element->size, size(1));
            const std::uint64_t all = multiply_costs(size(0), each);
            return {scaled(all, kRead), make(all)};
        }
        if (is_over_list(e)) {
            const bool text = element != nullptr && element->size > 1;
            const std::uint64_t each = 1 + (text ? scaled(element->size, kRead) : 0);
            return {multiply_costs(size(0), each), element};
        }
        if (kReaders.contains(name)) return {scaled(size(0), kRead), make(size(0))};
        return {1, is_scalar(*e.type) ? make(1) : nullptr};
    }

    Estimate sum(const Expr& e, const std::vector<Estimate>& args) {
        const auto kind = e.type->kind;
        const std::uint64_t size = add_costs(args[0].size(), args[1].size());
        if (kind == Type::Kind::kList) {
            const Extent* both = either(args[0].extent, args[1].extent);
            return {1, make(size, both == nullptr ? nullptr : both->element)};
        }
        if (kind == Type::Kind::kString || kind == Type::Kind::kBytes)
            return {scaled(size, kRead), make(size)};
        return {1, make(1)};
    }

    static bool is_over_list(const Expr& e) {
        static const std::set<std::string_view> kNames = {"isSorted", "sum",     "max",
                                                          "min",      "indexOf", "lastIndexOf"};
        return kNames.contains(e.name) && e.args[0]->type->kind == Type::Kind::kList;
    }
    static bool is_scalar(const Type& type) {
        using T = Type::Kind;
        return type.kind == T::kBool || type.kind == T::kInt || type.kind == T::kUint ||
               type.kind == T::kDouble || type.kind == T::kDuration || type.kind == T::kTimestamp;
    }

    std::vector<const Extent*> scope_;  // by the slots of variables
    std::deque<Extent> made_;
};

}  // namespace

std::uint64_t estimate_cost(std::string_view text, const std::vector<Variable>& variables,
                            const Extent& self) {
    Issues issues;
    std::vector<std::string> used;
    const ExprPtr expr = parse(text, &issues);
    if (expr != nullptr) check(expr.get(), variables, &used, &issues);
    return issues.empty() ? Estimator(variables.size(), self).estimate(*expr).cost : 0;
}

}  // namespace api::cel
